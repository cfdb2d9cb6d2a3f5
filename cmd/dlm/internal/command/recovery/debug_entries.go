package recovery

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
	"dlm/grpcserver/inspect"
)

// entryView is one entry of the log as printed.
type entryView struct {
	Segment  string   `json:"segment"`
	Offset   int64    `json:"offset"`
	Index    uint64   `json:"index"`
	Term     uint64   `json:"term"`
	Stamp    uint64   `json:"stamp_nanos"`
	Requests []string `json:"requests"`
	Error    string   `json:"error,omitempty"`
}

func printEntry(w io.Writer, out output.Format, e inspect.Entry) error {
	v := entryView{
		Segment: filepath.Base(e.File), Offset: e.Offset, Index: e.Index, Term: e.Term, Stamp: e.Batch.GetStamp(),
		Requests: []string{},
	}
	if e.Err != nil {
		v.Error = e.Err.Error()
	}
	for _, r := range e.Batch.GetRequests() {
		v.Requests = append(v.Requests, describeRequest(r))
	}
	if out == "json" {
		return output.WriteJSON(w, v, "")
	}
	what := strings.Join(v.Requests, "; ")
	switch {
	case v.Error != "":
		what = "CANNOT BE READ: " + v.Error
	case e.Batch == nil:
		what = "a new term"
	case what == "":
		what = "time"
	}
	_, err := fmt.Fprintf(w, "%s@%d  index %d  term %d  at %s  %s\n", v.Segment, v.Offset, v.Index, v.Term,
		human.Span(time.Duration(v.Stamp)), what)
	return err
}

// describeRequest summarizes a request, without its values or file data.
func describeRequest(r *dlmv1.Request) string {
	who := fmt.Sprintf("session %d.%d #%d ", r.GetSession(), r.GetInstance(), r.GetSequence())
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_Open:
		ttl := "the default TTL"
		if op.Open.GetTtlNanos() > 0 {
			ttl = "TTL " + human.Duration(time.Duration(op.Open.GetTtlNanos()))
		}
		return fmt.Sprintf("open %q, %s", op.Open.GetLabel(), ttl)
	case *dlmv1.Request_Attach:
		return fmt.Sprintf("attach session %d, replacing instance %d", r.GetSession(), op.Attach.GetReplaces())
	case *dlmv1.Request_KeepAlive:
		return who + "keep-alive"
	case *dlmv1.Request_Close:
		return who + "close" + describeClose(op.Close)
	case *dlmv1.Request_Acquire:
		return who + describeAcquire(op.Acquire)
	case *dlmv1.Request_ChangePool:
		return who + describePoolChange(op.ChangePool)
	case *dlmv1.Request_Cancel:
		return who + fmt.Sprintf("cancel #%d", op.Cancel.GetSequence())
	case *dlmv1.Request_Release:
		return who + fmt.Sprintf("release %q, token %d",
			op.Release.GetLock(), op.Release.GetToken()) + describeEnding(op.Release.GetEnding())
	case *dlmv1.Request_Renew:
		return who + fmt.Sprintf("renew %q, token %d", op.Renew.GetLock(), op.Renew.GetToken())
	case *dlmv1.Request_DisableHeld:
		return who + fmt.Sprintf("disable the slots of %q, token %d: %q",
			op.DisableHeld.GetLock(), op.DisableHeld.GetToken(), op.DisableHeld.GetWhy())
	case *dlmv1.Request_ReportExit:
		return who + fmt.Sprintf("exit status %d under %q, token %d",
			op.ReportExit.GetStatus(), op.ReportExit.GetLock(), op.ReportExit.GetToken())
	case *dlmv1.Request_Revoke:
		return who + fmt.Sprintf("revoke %q, token %d: %q",
			op.Revoke.GetLock(), op.Revoke.GetToken(), op.Revoke.GetWhy())
	case *dlmv1.Request_RevokeSession:
		return who + fmt.Sprintf("revoke session %d: %q", op.RevokeSession.GetSession(), op.RevokeSession.GetWhy())
	case *dlmv1.Request_Append:
		return who + fmt.Sprintf("append %d bytes to %q under %q, token %d",
			len(op.Append.GetData()), op.Append.GetFile(), op.Append.GetLock(), op.Append.GetToken())
	case *dlmv1.Request_Delete:
		return who + fmt.Sprintf("delete %q under %q, token %d",
			op.Delete.GetFile(), op.Delete.GetLock(), op.Delete.GetToken())
	case *dlmv1.Request_SetLimits:
		return who + "set limits: " + strings.Join(strings.Fields(op.SetLimits.GetLimits().String()), " ")
	}
	return who + fmt.Sprintf("%T", r.GetOp())
}

func describeAcquire(op *dlmv1.Acquire) string {
	text := fmt.Sprintf("acquire %q, %s", op.GetLock(), output.ModeName(op.GetMode()))
	if op.GetPool() {
		text += fmt.Sprintf(", %d of the pool's slots", max(op.GetWeight(), 1))
	}
	if op.GetSelector() != "" {
		text += fmt.Sprintf(" with %q", op.GetSelector())
	}
	if op.GetEvenDisabled() {
		text += ", even if disabled"
	}
	return text
}

func describePoolChange(op *dlmv1.ChangePool) string {
	switch op.GetKind() {
	case dlmv1.ChangePool_KIND_SET_SIZE:
		return fmt.Sprintf("set the size of pool %q to %d", op.GetPool(), op.GetSize())
	case dlmv1.ChangePool_KIND_DISABLE:
		return fmt.Sprintf("disable %s of pool %q: %q", changedSlots(op), op.GetPool(), op.GetWhy())
	case dlmv1.ChangePool_KIND_ENABLE:
		return fmt.Sprintf("enable %s of pool %q%s", changedSlots(op), op.GetPool(), removedReasons(op))
	case dlmv1.ChangePool_KIND_APPLY:
		return describeApply(op)
	case dlmv1.ChangePool_KIND_REMOVE:
		return fmt.Sprintf("remove pool %q", op.GetPool())
	}
	return fmt.Sprintf("change pool %q: %v", op.GetPool(), op.GetKind())
}

func removedReasons(op *dlmv1.ChangePool) string {
	switch op.GetRemoves() {
	case dlmv1.ChangePool_REMOVES_WHY:
		return fmt.Sprintf(", by removing the reason %q", op.GetWhy())
	case dlmv1.ChangePool_REMOVES_ONLY:
		return ", unless one has several reasons"
	}
	return ""
}

func changedSlots(op *dlmv1.ChangePool) string {
	switch {
	case op.GetWholePool():
		return "all slots"
	case op.GetSelector() != "":
		return fmt.Sprintf("the matches of %q", op.GetSelector())
	case !op.ListsSlots():
		return fmt.Sprint("slot ", op.GetSlot())
	}
	return fmt.Sprintf("slots %q", append(lockview.SlotTexts(op.GetSlots()), op.GetNames()...))
}

func describeApply(op *dlmv1.ChangePool) string {
	var names []string
	for _, slot := range op.GetInventory() {
		names = append(names, slot.GetName())
	}
	text := fmt.Sprintf("apply the inventory %q to pool %q", names, op.GetPool())
	if op.GetPrune() {
		text += ", prune"
	}
	if op.GetMerge() {
		text += ", merge"
	}
	if op.GetNameHeld() {
		text += ", name held slots"
	}
	if op.GetDryRun() {
		text += ", dry run"
	}
	return text
}

func describeClose(op *dlmv1.Close) string {
	var text strings.Builder
	text.WriteString(describeEnding(op.GetEnding()))
	for _, h := range op.GetHolds() {
		fmt.Fprintf(&text, ", token %d%s", h.GetToken(), describeEnding(h.GetEnding()))
	}
	return text.String()
}

func describeEnding(e *dlmv1.Ending) string {
	if e == nil {
		return ""
	}
	text := strings.ToLower(strings.TrimPrefix(e.GetKind().String(), "KIND_"))
	if e.HasExitStatus() {
		text += fmt.Sprintf(", exit status %d", e.GetExitStatus())
	}
	if e.GetKeepNanos() != 0 {
		text += ", keep for " + human.Duration(time.Duration(e.GetKeepNanos()))
	}
	if e.GetClean() {
		text += ", clean"
	}
	if e.GetDisable() {
		text += fmt.Sprintf(", disable: %q", e.GetWhy())
	}
	return " (" + text + ")"
}
