package model

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
)

// Read checks the response to a read (G6). It must show the state at one log index, which is not
// before acked, the highest index answered when the read began.
func (l *Log) Read(r *dlmv1.Read, a *dlmv1.ReadAnswer, acked uint64) {
	if a.GetIndex() == 0 {
		return
	}
	l.report.Checked("G6 read")
	if a.GetIndex() < acked {
		l.report.Fail("G6", "a read saw position %d, though position %d had been answered before it began",
			a.GetIndex(), acked)
	}
	if wrong := l.ReadError(r, a); wrong != "" {
		l.report.Fail("G6", "a read at position %d saw %s", a.GetIndex(), wrong)
	}
}

// ReadError describes what is wrong with the response to a read, or returns "".
func (l *Log) ReadError(r *dlmv1.Read, a *dlmv1.ReadAnswer) string {
	at := a.GetIndex()
	switch op := r.GetOp().(type) {
	case *dlmv1.Read_GetLock:
		if a.GetReason() == dlmv1.Reason_REASON_OK {
			return l.wrongLock(op.GetLock.GetLock(), a.GetLock(), at)
		}
		if validName(op.GetLock.GetLock(), l.limits.GetNameBytes()) {
			return fmt.Sprintf("no lock %q but %v", op.GetLock.GetLock(), a.GetReason())
		}
	case *dlmv1.Read_CheckToken:
		current := false
		v := l.Lock(op.CheckToken.GetLock()).At(at)
		for _, h := range v.holds {
			current = current || h.Token == op.CheckToken.GetToken() && !h.Revoked && !h.Kept()
		}
		if a.GetReason() == dlmv1.Reason_REASON_OK && current != a.GetCurrent() {
			return fmt.Sprintf("token %d of %q as current %v, the log says %v",
				op.CheckToken.GetToken(), op.CheckToken.GetLock(), a.GetCurrent(), current)
		}
	case *dlmv1.Read_ListLocks:
		return l.wrongLocks(op.ListLocks, a)
	case *dlmv1.Read_WatchLocks:
		return l.wrongWatch(op.WatchLocks, a)
	case *dlmv1.Read_ListHistory:
		return l.wrongHistory(op.ListHistory, a)
	case *dlmv1.Read_ListPools:
		return l.PoolsError(a.GetPools(), at)
	case *dlmv1.Read_ListSessions:
		return l.wrongSessions(op.ListSessions, a)
	case *dlmv1.Read_ListFiles:
		return l.wrongFiles(op.ListFiles, a)
	case *dlmv1.Read_ReadFile:
		return l.wrongBytes(op.ReadFile, a)
	}
	return ""
}

// At returns the lock's state at a log index.
func (k *lockState) At(index uint64) (v lockVersion) {
	for i := len(k.history) - 1; i >= 0; i-- {
		if k.history[i].index <= index {
			return k.history[i]
		}
	}
	return v
}

func (l *Log) wrongLock(name string, got *dlmv1.LockInfo, at uint64) string {
	v := l.Lock(name).At(at)
	want, have := v.Describe(), describeLock(got)
	if want != have || got.GetLock() != name {
		return fmt.Sprintf("%q as %q: %s; the log says: %s", name, got.GetLock(), have, want)
	}
	return cmp.Or(v.wrongPoolUse(got.GetPool()), l.wrongShortages(&v, got.GetPool()))
}

// Describe returns a text that is equal for states that a read cannot tell apart.
func (v *lockVersion) Describe() string {
	var b strings.Builder
	if v.pool != nil {
		fmt.Fprintf(&b, "it is a pool of %d without %v, ", v.pool.size, v.pool.disabled)
	}
	for _, h := range v.holds {
		if h.Kept() {
			fmt.Fprintf(&b, "it is kept until %d for session %d (expired %v), and ", h.deadline, h.keptFor, h.expired)
		}
		fmt.Fprintf(&b,
			"session %d holds it under token %d (shared %v, %d of %d permits, slots %v, revoked %v, value %q, date %d), ",
			h.Session, h.Token, h.shared, h.Weight, v.shownPermits(h.holdMode), h.slots, h.Revoked, h.value, h.date)
		b.WriteString(describeSlots(h.described))
	}
	for _, w := range v.waits {
		fmt.Fprintf(&b, "(%d, %d) waits (shared %v, %d of %d permits, for %d locks, in place of %d), ",
			w.session, w.sequence, w.shared, w.Weight, v.shownPermits(w.holdMode), w.together, w.replaces)
		b.WriteString(w.Selector)
	}
	fmt.Fprintf(&b, "delay until %d", v.delayed)
	return b.String()
}

// shownPermits hides the permits in a pool, where they differ and a read does not list them.
func (v *lockVersion) shownPermits(m holdMode) uint64 {
	if v.pool != nil {
		return 0
	}
	return m.Permits
}

func describeLock(i *dlmv1.LockInfo) string {
	v := lockVersion{delayed: i.GetDelayedUntil(), pool: poolStateOf(i.GetPool())}
	holdModeOf := func(mode dlmv1.Mode, weight uint64) holdMode {
		if mode != dlmv1.Mode_MODE_SHARED {
			return holdMode{}
		}
		return holdMode{shared: true, Permits: i.GetPermits(), Weight: weight}
	}
	for _, h := range i.GetHolders() {
		v.holds = append(v.holds, holdState{
			Session: h.GetSession(), Token: h.GetToken(), holdMode: holdModeOf(h.GetMode(), h.GetWeight()),
			Revoked: h.GetRevoked(), value: string(h.GetValue()), date: h.GetBeganUnixMillis(),
			slots: slotNumbers(h.GetSlots()), described: h.GetSlots(),
		})
		if kept := &v.holds[len(v.holds)-1]; h.GetKept() {
			kept.Session, kept.keptFor = 0, h.GetSession()
			kept.deadline, kept.expired = h.GetHoldDeadline(), h.GetExpired()
		}
	}
	for _, w := range i.GetWaiters() {
		v.waits = append(v.waits, waiter{
			session: w.GetSession(), sequence: w.GetSequence(), holdMode: holdModeOf(w.GetMode(), w.GetWeight()),
			together: int(w.GetTogether()), replaces: w.GetReplaces(),
		})
		v.waits[len(v.waits)-1].Selector = w.GetSelector()
	}
	return v.Describe()
}

// pageDefault is the protocol's default page size for lists.
const pageDefault = 100

func pageSize(limit uint64) int {
	if limit == 0 {
		return pageDefault
	}
	return int(limit)
}

func (l *Log) wrongLocks(op *dlmv1.ListLocks, a *dlmv1.ReadAnswer) string {
	var names []string
	for _, k := range l.Locks {
		v := k.At(a.GetIndex())
		if len(v.holds)+len(v.waits) > 0 || v.delayed > 0 {
			names = append(names, k.Name)
		}
	}
	var got []string
	for _, i := range a.GetLocks() {
		got = append(got, i.GetLock())
		if wrong := l.wrongLock(i.GetLock(), i, a.GetIndex()); wrong != "" {
			return wrong
		}
	}
	return wrongPage("locks", page(names, op.GetPrefix(), op.GetAfter(), pageSize(op.GetLimit())), got)
}

func page(names []string, prefix, after string, n int) []string {
	slices.Sort(names)
	names = slices.DeleteFunc(names, func(s string) bool { return !strings.HasPrefix(s, prefix) || s <= after })
	return names[:min(n, len(names))]
}

func wrongPage(what string, want, got []string) string {
	if slices.Equal(want, got) {
		return ""
	}
	return fmt.Sprintf("the %s %v, the log says %v", what, got, want)
}

func (l *Log) wrongSessions(op *dlmv1.ListSessions, a *dlmv1.ReadAnswer) string {
	var want, got []uint64
	for _, s := range l.Sessions {
		if s.openedAt <= a.GetIndex() && (s.endedAt == 0 || s.endedAt > a.GetIndex()) && s.ID > op.GetAfter() {
			want = append(want, s.ID)
		}
	}
	for _, s := range a.GetSessions() {
		got = append(got, s.GetSession())
	}
	want = want[:min(len(want), pageSize(op.GetLimit()))]
	if !slices.Equal(want, got) {
		return fmt.Sprintf("the sessions %v, the log says %v", got, want)
	}
	return ""
}

func (l *Log) wrongFiles(op *dlmv1.ListFiles, a *dlmv1.ReadAnswer) string {
	var names, got []string
	for _, f := range l.Files {
		if f.Lives(a.GetIndex()) {
			names = append(names, f.Name)
		}
	}
	for _, i := range a.GetFiles() {
		got = append(got, i.GetFile())
		if wrong := l.wrongFile(i, a.GetIndex()); wrong != "" {
			return wrong
		}
	}
	return wrongPage("files", page(names, op.GetPrefix(), op.GetAfter(), pageSize(op.GetLimit())), got)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (l *Log) wrongFile(i *dlmv1.FileInfo, index uint64) string {
	f := l.fileAt(i.GetFile(), index)
	if f == nil {
		return fmt.Sprintf("a file %q that is not there", i.GetFile())
	}
	data := f.Data[:f.At(index)]
	sum := crc32.Checksum(data, castagnoli)
	if i.GetLength() != uint64(len(data)) || i.GetChecksum() != sum || i.GetLock() != f.Lock {
		return fmt.Sprintf("file %q with %d bytes, checksum %x, lock %q; by the appends in the log it has %d, %x, %q",
			f.Name, i.GetLength(), i.GetChecksum(), i.GetLock(), len(data), sum, f.Lock)
	}
	return ""
}

// The protocol's default and maximum size for a read of a file.
const (
	readDefault = 64 << 10
	ReadMost    = 256 << 10
)

func (l *Log) wrongBytes(op *dlmv1.ReadFile, a *dlmv1.ReadAnswer) string {
	f := l.fileAt(op.GetFile(), a.GetIndex())
	switch {
	case a.GetReason() == dlmv1.Reason_REASON_NOT_FOUND && f == nil, op.GetBytes() > ReadMost:
		return ""
	case f != nil && a.GetReason() == dlmv1.Reason_REASON_DAMAGED:
		return "" // only the fault that corrupted the file can check this
	case f == nil || a.GetReason() != dlmv1.Reason_REASON_OK:
		return fmt.Sprintf("file %q as %v, which the log does not say", op.GetFile(), a.GetReason())
	}
	n := op.GetBytes()
	if n == 0 {
		n = readDefault
	}
	length := f.At(a.GetIndex())
	from := min(op.GetOffset(), length)
	if want := f.Data[from:min(from+n, length)]; !bytes.Equal(want, a.GetData()) {
		return fmt.Sprintf("%d bytes of %q from %d on that are not the %d that were appended there",
			len(a.GetData()), f.Name, from, len(want))
	}
	return ""
}
