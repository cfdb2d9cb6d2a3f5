// Package digest hashes requests, frames and log entries, so that the simulator can compare runs and
// servers. It has its own canonical encoding, because protobuf's encoding is not stable.
package digest

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// Digest is a running FNV-1a hash.
type Digest uint64

const (
	fnvOffset = 14695981039346656037
	fnvPrime  = 1099511628211
)

// New returns the hash of no input.
func New() Digest { return fnvOffset }

// Num adds numbers to the hash.
func (d *Digest) Num(values ...uint64) {
	h := uint64(*d)
	for _, v := range values {
		for range 8 {
			h = (h ^ v&0xff) * fnvPrime
			v >>= 8
		}
	}
	*d = Digest(h)
}

// Text adds a string to the hash.
func (d *Digest) Text(s string) {
	d.Num(uint64(len(s)))
	h := uint64(*d)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * fnvPrime
	}
	*d = Digest(h)
}

func (d *Digest) bytes(b []byte) { d.Text(string(b)) }

// op adds a request's operation.
func (d *Digest) op(r *dlmv1.Request) {
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_Open:
		d.Num(16, op.Open.GetTtlNanos())
		d.bytes(op.Open.GetKey())
		d.Text(op.Open.GetLabel())
	case *dlmv1.Request_Attach:
		d.Num(17, op.Attach.GetReplaces())
		d.bytes(op.Attach.GetKey())
	case *dlmv1.Request_KeepAlive:
		d.Num(18)
	case *dlmv1.Request_Close:
		d.Num(19)
		d.ending(op.Close.GetEnding())
		for _, h := range op.Close.GetHolds() {
			d.Num(h.GetToken())
			d.ending(h.GetEnding())
		}
	case *dlmv1.Request_Acquire:
		a := op.Acquire
		d.Num(20, uint64(a.GetMode()), Bit(a.WaitNanos != nil), a.GetWaitNanos())
		d.Num(a.GetHoldLimitNanos(), a.GetLockDelayNanos())
		d.Text(a.GetLock())
		d.bytes(a.GetValue())
		if a.GetPermits()|a.GetWeight() != 0 {
			d.Num(a.GetPermits(), a.GetWeight())
		}
		for _, name := range a.GetAlso() {
			d.Text(name)
		}
		if a.GetReplaces() != 0 {
			d.Num(32, a.GetReplaces())
		}
		if a.GetBehindOwn() {
			d.Num(33)
		}
		if a.GetMinHoldNanos() != 0 {
			d.Num(34, a.GetMinHoldNanos())
		}
		if a.GetPool() {
			d.Num(35)
		}
		if a.GetSelector() != "" {
			d.Text(a.GetSelector())
		}
		if a.GetRefuseNamedPool() {
			d.Num(36)
		}
		if a.GetEvenDisabled() {
			d.Num(38)
		}
	case *dlmv1.Request_ChangePool:
		d.Num(33, uint64(op.ChangePool.GetKind()), op.ChangePool.GetSize(), op.ChangePool.GetSlot())
		d.Text(op.ChangePool.GetPool())
		if op.ChangePool.NeedsReasons() {
			d.Num(37, uint64(op.ChangePool.GetRemoves()))
			d.Text(op.ChangePool.GetSelector())
			d.Text(op.ChangePool.GetWhy())
		}
		if op.ChangePool.GetMerge() {
			d.Num(39)
		}
	case *dlmv1.Request_DisableHeld:
		d.Num(40, op.DisableHeld.GetToken())
		d.Text(op.DisableHeld.GetLock())
		d.Text(op.DisableHeld.GetWhy())
	case *dlmv1.Request_Cancel:
		d.Num(21, op.Cancel.GetSequence())
	case *dlmv1.Request_Release:
		d.Num(22, op.Release.GetToken())
		d.Text(op.Release.GetLock())
		if to := op.Release.GetTo(); to != 0 {
			d.Num(to)
		}
		d.ending(op.Release.GetEnding())
	case *dlmv1.Request_SetValue:
		d.Num(30, op.SetValue.GetToken())
		d.Text(op.SetValue.GetLock())
		d.bytes(op.SetValue.GetValue())
	case *dlmv1.Request_ReportExit:
		d.Num(32, op.ReportExit.GetToken(), uint64(op.ReportExit.GetStatus()))
		d.Text(op.ReportExit.GetLock())
	case *dlmv1.Request_Renew:
		d.Num(23, op.Renew.GetToken(), op.Renew.GetHoldLimitNanos())
		d.Text(op.Renew.GetLock())
	case *dlmv1.Request_Revoke:
		d.Num(24, op.Revoke.GetToken(), Bit(op.Revoke.GetNow()))
		d.Text(op.Revoke.GetLock())
		d.Text(op.Revoke.GetWhy())
	case *dlmv1.Request_RevokeSession:
		d.Num(25, op.RevokeSession.GetSession(), Bit(op.RevokeSession.GetNow()))
		d.Text(op.RevokeSession.GetWhy())
	case *dlmv1.Request_Append:
		d.Num(26, op.Append.GetToken())
		d.Text(op.Append.GetFile())
		d.Text(op.Append.GetLock())
		d.bytes(op.Append.GetData())
	case *dlmv1.Request_Delete:
		d.Num(27, op.Delete.GetToken())
		d.Text(op.Delete.GetFile())
		d.Text(op.Delete.GetLock())
	default:
		d.Num(99)
	}
}

func (d *Digest) ending(e *dlmv1.Ending) {
	if e != nil {
		d.Num(uint64(e.GetKind()), e.GetKeepNanos(), Bit(e.HasExitStatus()), uint64(e.GetExitStatus()))
	}
}

// slots adds each number of the ranges, so that the hash does not depend on how they are split.
func (d *Digest) slots(ranges []*dlmv1.SlotRange) {
	for _, r := range ranges {
		if s := r.GetNamed(); s != nil {
			d.Text(s.GetName() + "," + s.GetAttributes())
			d.Num(Bit(s.GetDirty()))
		}
		for n := range r.GetCount() {
			d.Num(r.GetFirst() + n)
		}
	}
}

// Op returns the hash of a request's operation.
func Op(r *dlmv1.Request) uint64 {
	d := New()
	d.op(r)
	return uint64(d)
}

func (d *Digest) request(r *dlmv1.Request) {
	d.Num(r.GetSession(), r.GetInstance(), r.GetSequence(), r.GetWatermark(), uint64(len(r.GetAwaited())))
	d.Num(r.GetAwaited()...)
	d.op(r)
}

func (d *Digest) answer(a *dlmv1.Answer) {
	d.Num(a.GetSession(), a.GetSequence(), a.GetIndex(), a.GetStamp(), a.GetSessionDeadline())
	d.Num(uint64(a.GetReason()), a.GetToken(), a.GetHoldDeadline())
	d.Num(a.GetOffset(), a.GetLength(), a.GetLimit(), a.GetInstance(), a.GetTtlNanos(), a.GetNextSequence())
	d.Num(uint64(a.GetCancelled()), uint64(len(a.GetHolds())), uint64(len(a.GetLosses())))
	d.bytes(a.GetKey())
	d.slots(a.GetSlots())
	for _, h := range a.GetHolds() {
		d.Num(uint64(h.GetMode()), h.GetToken(), h.GetHoldDeadline())
		d.Text(h.GetLock())
		d.slots(h.GetSlots())
	}
	for _, l := range a.GetLosses() {
		d.Num(l.GetToken(), uint64(l.GetReason()))
		d.Text(l.GetLock())
	}
}

func (d *Digest) notice(n *dlmv1.Notice) {
	d.Num(uint64(n.GetKind()), n.GetSession(), n.GetSequence(), n.GetStamp(), n.GetToken(), uint64(n.GetReason()))
	d.Text(n.GetLock())
}

func (d *Digest) read(a *dlmv1.ReadAnswer) {
	d.Num(a.GetId(), a.GetIndex(), a.GetStamp(), uint64(a.GetReason()), Bit(a.GetCurrent()))
	d.Num(uint64(len(a.GetLocks())), uint64(len(a.GetSessions())))
	for _, h := range a.GetLock().GetHolders() {
		d.Num(h.GetToken())
	}
	d.bytes(a.GetData())
}

// ClientFrame returns the hash of a frame from a client.
func ClientFrame(f *dlmv1.ClientFrame) uint64 {
	d := New()
	for _, r := range f.GetRequests() {
		d.request(r)
	}
	for _, r := range f.GetReads() {
		d.Num(r.GetId())
	}
	return uint64(d)
}

// ServerFrame returns the hash of a frame to a client.
func ServerFrame(f *dlmv1.ServerFrame) uint64 {
	d := New()
	d.Num(Bit(f.GetHello() != nil))
	for _, a := range f.GetAnswers() {
		d.answer(a)
	}
	for _, n := range f.GetNotices() {
		d.notice(n)
	}
	for _, r := range f.GetReads() {
		d.read(r)
	}
	return uint64(d)
}

// Entry returns the hash of a log entry and its outputs.
func Entry(stamp uint64, reqs []*dlmv1.Request, out core.Output) uint64 {
	d := New()
	d.Num(stamp, uint64(len(reqs)))
	for _, r := range reqs {
		d.request(r)
	}
	for _, a := range out.Answers {
		d.answer(a)
	}
	for _, n := range out.Notices {
		d.notice(n)
	}
	for _, f := range out.Files {
		d.Num(f.ID, f.Offset)
		d.bytes(f.Data)
	}
	return uint64(d)
}

// Bit returns 1 for true and 0 for false.
func Bit(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}
