package lockview

import (
	"fmt"
	"io"
	"strings"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
	"dlm/internal/holdend"
)

// Lock is one lock as printed. Durations are in seconds of cluster time.
type Lock struct {
	Lock      string  `json:"lock" doc:"lock name"`
	Holders   []Party `json:"holders" doc:"holders, in grant order"`
	Waiters   []Party `json:"waiters" doc:"waiters, in queue order"`
	Permits   uint64  `json:"permits,omitempty" doc:"semaphores only: total permits; in a pool, the slots that are in service or draining"`
	Taken     uint64  `json:"taken,omitempty" doc:"semaphores only: permits in use"`
	PoolState string  `json:"pool_state,omitempty" doc:"pools only: available, blocked, full, paused or exclusive"`
	DelaySecs float64 `json:"delay_seconds,omitempty" doc:"remaining lock-delay"`

	delay time.Duration
	pool  client.PoolInfo
}

// Party is a holder or a waiter.
type Party struct {
	Session     uint64   `json:"session" doc:"session ID"`
	Label       string   `json:"label,omitempty" doc:"session label"`
	Client      string   `json:"client,omitempty" doc:"authenticated client name"`
	Mode        string   `json:"mode" doc:"exclusive or shared"`
	Weight      uint64   `json:"weight,omitempty" doc:"permits held or requested"`
	Slots       []uint64 `json:"slots,omitempty" doc:"holders of a semaphore only: its slots, if its weight is at most 1024"`
	SlotNames   []string `json:"slot_names,omitempty" doc:"holders in a named pool only: the names of those slots"`
	Selector    string   `json:"selector,omitempty" doc:"waiters in a named pool only: their --select"`
	SlotsBelow  uint64   `json:"slots_below,omitempty" doc:"waiters in a pool only: their --permits, below which their slots must be"`
	Together    uint64   `json:"together,omitempty" doc:"waiters only: number of locks requested atomically"`
	Replaces    uint64   `json:"replaces,omitempty" doc:"waiters only: token of the hold being upgraded"`
	Token       uint64   `json:"token,omitempty" doc:"holders only: fencing token"`
	Value       string   `json:"value,omitempty" doc:"holders only: the value, if it is UTF-8"`
	ValueBase64 string   `json:"value_base64,omitempty" doc:"holders only: the value, if it is not UTF-8"`
	Began       string   `json:"began,omitempty" doc:"holders only: time of the grant by the leader's clock, in RFC 3339"`
	AgeSecs     float64  `json:"age_seconds" doc:"time since the grant or the start of the wait, in cluster time"`
	LeftSecs    float64  `json:"lease_seconds,omitempty" doc:"holders only: time until the hold expires unless renewed"`
	TimeoutSecs float64  `json:"timeout_seconds,omitempty" doc:"waiters only: time until the wait times out"`
	Revoked     bool     `json:"revoked,omitempty" doc:"true if the token is invalid but the lock stays blocked until the holder acknowledges or its lease expires"`
	Kept        bool     `json:"kept,omitempty" doc:"true if the hold has ended, and the lock is only kept for its minimum hold time"`
	Expired     bool     `json:"expired,omitempty" doc:"kept holds only: true if the session expired before the release"`
	ExitStatus  *uint32  `json:"exit_status,omitempty" doc:"kept holds only: exit status of the command under 'dlm lock'"`

	BlockedBy *Explanation `json:"blocked_by,omitempty" doc:"waiters only, in 'dlm locks NAME' and 'dlm pools': why it waits"`

	value     []byte
	elapsed   time.Duration // since the grant, by the leader's clock; 0 if unknown
	Age, Left time.Duration `json:"-"` // since the grant or the start of the wait; until it expires
	Limited   bool          `json:"-"` // Left ends with a hold limit or a wait timeout
}

// Who describes a party by its client name and label, and by its value unless the label ends with it.
func (p Party) Who() string {
	text := human.Printable(p.Label)
	if p.Label == "" {
		text = fmt.Sprintf("session %d", p.Session)
	}
	if p.Client != "" {
		text = human.Printable(p.Client) + ": " + text
	}
	if v := string(p.value); v != "" && !strings.HasSuffix(" "+p.Label, " "+v) {
		text += " " + human.Printable(v)
	}
	return text
}

// OfHolder describes a holder. stamp is the cluster time of the response.
func OfHolder(h *dlmv1.Holder, stamp uint64) Party {
	p := Party{
		Session: h.GetSession(), Label: h.GetLabel(), Client: h.GetWho(), Mode: output.ModeName(h.GetMode()),
		Token: h.GetToken(), Revoked: h.GetRevoked(), Weight: h.GetWeight(), value: h.GetValue(),
		Age: output.Between(h.GetGranted(), stamp), Left: output.Between(stamp, h.GetSessionDeadline()),
	}
	if hd := h.GetHoldDeadline(); hd != 0 && output.Between(stamp, hd) <= p.Left {
		p.Left, p.Limited = output.Between(stamp, hd), !p.Revoked
	}
	p.Kept, p.Expired, p.ExitStatus = h.GetKept(), h.GetExpired(), h.ExitStatus
	p.Began = holdend.Date(h.GetBeganUnixMillis())
	p.Slots = client.SlotNumbers(h.GetSlots())
	p.SlotNames = SlotNames(client.NamedSlots(h.GetSlots()))
	p.Value, p.ValueBase64 = output.BytesView(h.GetValue())
	p.AgeSecs, p.LeftSecs = output.Secs(p.Age), output.Secs(p.Left)
	return p
}

// Holders describes the holders of a lock.
func Holders(l client.LockInfo) []Party {
	holders := []Party{}
	for _, h := range l.GetHolders() {
		p := OfHolder(h, l.Stamp)
		p.elapsed = holdend.Between(h.GetBeganUnixMillis(), l.UnixMillis)
		holders = append(holders, p)
	}
	return holders
}

// Ago says when the hold or the wait began, as in "5m ago". For a party from Holders, that includes the
// time in which the cluster had no leader.
func (p Party) Ago() string { return human.Span(max(p.Age, p.elapsed)) + " ago" }

func OfWaiter(w *dlmv1.Waiter, stamp uint64) Party {
	p := Party{
		Session: w.GetSession(), Label: w.GetLabel(), Client: w.GetWho(), Mode: output.ModeName(w.GetMode()),
		Weight: w.GetWeight(), Together: w.GetTogether(), Replaces: w.GetReplaces(),
		Age: output.Between(w.GetSince(), stamp), SlotsBelow: w.GetSlotsBelow(), Selector: w.GetSelector(),
	}
	if w.GetWaitDeadline() != 0 {
		p.Left, p.Limited = output.Between(stamp, w.GetWaitDeadline()), true
		p.TimeoutSecs = output.Secs(p.Left)
	}
	p.AgeSecs = output.Secs(p.Age)
	return p
}

func Of(l client.LockInfo) Lock {
	v := Lock{
		Lock: l.GetLock(), Permits: l.GetPermits(), Taken: l.GetTaken(), Holders: Holders(l),
		Waiters: []Party{}, delay: output.Between(l.Stamp, l.GetDelayedUntil()), pool: PoolOf(l),
	}
	v.PoolState = PoolState(v.pool)
	v.DelaySecs = output.Secs(v.delay)
	for _, w := range l.GetWaiters() {
		p := OfWaiter(w, l.Stamp)
		p.BlockedBy = viewExplanation(l.ExplanationOf(w), l)
		v.Waiters = append(v.Waiters, p)
	}
	return v
}

var Head = []any{"LOCK", "STATE", "MODE", "TOKEN", "SESSION", "SINCE", "UNTIL", "WHO"}

func Table(locks []Lock) func(w io.Writer) {
	return func(w io.Writer) {
		output.Line(w, Head...)
		for _, l := range locks {
			Lines(w, l)
		}
		for _, l := range locks {
			CausesTable(w, l)
		}
	}
}

func Lines(w io.Writer, l Lock) {
	name := human.Printable(l.Lock)
	for _, p := range l.Holders {
		output.Line(w, name, p.State(), p.mode(l), p.Token, p.Session, p.Ago(), p.until("limit"), p.Who())
	}
	if len(l.Holders) == 0 && l.delay > 0 {
		output.Line(w, name, "delayed", "-", "-", "-", "-", "in "+human.Span(l.delay), "-")
	}
	for _, p := range l.Waiters {
		output.Line(w, name, "waiting", p.mode(l), "-", p.Session, p.Ago(), p.until("timeout"), p.Who())
	}
}

// State describes a holder.
func (p Party) State() string {
	switch {
	case p.Revoked:
		return "revoked"
	case !p.Kept:
		return "held"
	case p.Expired:
		return "expired"
	case p.ExitStatus != nil:
		return fmt.Sprintf("finished, exit %d", *p.ExitStatus)
	}
	return "finished"
}

// mode is a party's cell in the column MODE.
func (p Party) mode(l Lock) string {
	if note := p.poolNote(l.pool); note != "" {
		return p.share(l) + ", " + note
	}
	return p.share(l)
}

// share describes the mode and the permits that a party holds or requests.
func (p Party) share(l Lock) string {
	switch {
	case p.Together > 0:
		return fmt.Sprintf("%s, with %d more", p.Mode, p.Together-1)
	case p.Replaces != 0:
		return p.Mode + ", has it shared"
	case p.Weight == 0:
		return p.Mode
	case p.Weight > l.Permits: // a paused or blocked pool
		return fmt.Sprintf("%s %d", p.Mode, p.Weight)
	case len(p.Slots) > 0:
		return fmt.Sprintf("%s %d/%d (%s)", p.Mode, p.Weight, l.Permits, DescribeSlots(p.Slots, p.SlotNames))
	}
	return fmt.Sprintf("%s %d/%d", p.Mode, p.Weight, l.Permits)
}

// until describes when the hold or the wait expires unless it is renewed.
func (p Party) until(limit string) string {
	switch {
	case p.Kept:
		return "in " + human.Span(p.Left) + " (minimum)"
	case p.Limited:
		return "in " + human.Span(p.Left) + " (" + limit + ")"
	case p.Revoked:
		return "in " + human.Span(p.Left) + " at most"
	case p.Token == 0:
		return "-"
	}
	return "in " + human.Span(p.Left)
}
