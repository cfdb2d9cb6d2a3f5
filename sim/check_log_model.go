package sim

import (
	"math"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// What the log says, recomputed from requests and answers alone. Locks, sessions and files are few in a run: they lie in
// slices and are looked for.

// leastWindow is the smallest window that a session gets, whatever the limit is.
const leastWindow = 4

type logSession struct {
	id, ttl, deadline, instance uint64
	who                         string // has opened it, or attached to it
	window                      uint64 // how many sequences the server remembers
	// frozen is what answers say instead of deadline, if it is not 0: the lease as of a revoke that is not confirmed.
	frozen         uint64
	highest        uint64
	ended, revoked bool
	why            dlmv1.Reason // that it ended for
	slots          []*logSlot   // by sequence
	kept           int          // all slots before it are forgettable
	gaps           []uint64     // not seen yet, below highest, and still awaited; ascending
	lastSent       time.Duration
	losses         []logLoss // the last lossesKept
	unblocked      []unblocked
	born, died     uint64 // log positions; died 0 = lives
	// takeovers: when each instance but the first began.
	takeovers []takeover
}

// takeover is the beginning of an instance. The former one may say "held" until its lease is over.
type takeover struct{ instance, index, formerLease uint64 }

// logSlot is a sequence that the log has seen, or that a cancel has named.
type logSlot struct {
	sequence    uint64
	digest      uint64
	answer      *dlmv1.Answer // nil: it waits, or was cancelled unseen
	cancelledAt uint64        // position of the cancel that came before it; 0 = none
	forgettable bool          // the client said that it awaits it no longer
	// An acquire that is to replace a hold: of this lock, under that token.
	lock     string
	replaces uint64
}

func (s *logSlot) waits() bool { return s.answer == nil && s.cancelledAt == 0 }

// lossesKept is how many losses the log promises to remember for each session.
const lossesKept = 16

type logLoss struct {
	lock   string
	token  uint64
	reason dlmv1.Reason
}

// unblocked is a revoked hold that was not confirmed and whose lock has moved on: at once, or when the lease as of the revoke had
// ended. Its holder may say "held" until then, or until an answer that was made after the revoke prolongs that lease: such an
// answer names the hold.
type unblocked struct {
	lock               string
	token, until, from uint64 // from: log position of the revoke
	lease              uint64 // as of the revoke
}

type logHold struct {
	session, token, deadline, limit, delay uint64
	manner
	revoked  bool
	sequence uint64 // of its acquire; 0 in version 1
	lease    uint64 // of the session, as of the revoke
	value    string
	goesOn   bool     // its deadline is that of the hold that it replaced
	former   []uint64 // tokens that it had before its changes of mode; its holder may still go by them
}

type logWait struct {
	session, sequence, deadline, limit, delay uint64
	manner
	together int    // so many locks are granted at once; 0 = this one alone
	replaces uint64 // token of the hold that it takes the place of
	value    string
	gone     bool // its session or instance is: it will be answered in this entry
	bound    time.Duration
}

type logLock struct {
	name    string
	holds   []*logHold
	queue   []*logWait
	delayed uint64 // end of the lock-delay
	// The loss that began it: when, and of a shared hold?
	delayBegan  uint64
	delayShared bool
	changed     bool // since the last version
	handed      handing
	history     []lockVersion
}

// lockVersion is the lock from a log position on.
type lockVersion struct {
	index   uint64
	holds   []logHold
	waits   []logWait
	delayed uint64
}

// logFile is one life of a file.
type logFile struct {
	name, lock string
	id         uint64
	data       []byte
	lengths    []fileLength
	born, died uint64 // log positions; died 0 = lives
}

// fileLength is the file's length from a log position on.
type fileLength struct{ index, length uint64 }

func (l *logChecker) session(id uint64) *logSession {
	for i := len(l.sessions) - 1; i >= 0; i-- {
		if l.sessions[i].id == id {
			return l.sessions[i]
		}
	}
	return nil
}

func (s *logSession) slot(sequence uint64) *logSlot {
	if i, ok := s.find(sequence); ok {
		return s.slots[i]
	}
	return nil
}

func (s *logSession) find(sequence uint64) (int, bool) {
	return slices.BinarySearchFunc(s.slots, sequence, func(a *logSlot, b uint64) int {
		switch {
		case a.sequence < b:
			return -1
		case a.sequence > b:
			return 1
		}
		return 0
	})
}

func (s *logSession) add(slot *logSlot) {
	i, _ := s.find(slot.sequence)
	s.slots = slices.Insert(s.slots, i, slot)
	s.kept = min(s.kept, i)
}

// take gives a request its place: what it passes over stays open only if its client says that it still awaits it.
func (s *logSession) take(r *dlmv1.Request, slot *logSlot, version uint64) {
	watermark := r.GetWatermark()
	if half := s.window / 2; watermark == 0 && version != core.Version1 && slot.sequence > half {
		watermark = slot.sequence - half // the server keeps the books
	}
	for n := s.highest + 1; n < slot.sequence; n++ {
		s.gaps = append(s.gaps, n)
	}
	s.highest = max(s.highest, slot.sequence)
	s.add(slot)
	s.forget(watermark, r.GetAwaited())
}

// passedOver says whether a sequence that the log has not seen can take effect no more: a later one has come, and the
// client has said that it awaits this one no longer.
func (s *logSession) passedOver(sequence uint64) bool {
	_, open := slices.BinarySearch(s.gaps, sequence)
	return sequence <= s.highest && !open
}

// forget marks what the client awaits no longer.
func (s *logSession) forget(watermark uint64, awaited []uint64) {
	s.gaps = slices.DeleteFunc(s.gaps, func(n uint64) bool { return n < watermark && !slices.Contains(awaited, n) })
	whole := true
	for i := s.kept; i < len(s.slots) && s.slots[i].sequence < watermark; i++ {
		if !slices.Contains(awaited, s.slots[i].sequence) {
			s.slots[i].forgettable = true
		}
		if whole = whole && s.slots[i].forgettable; whole {
			s.kept = i + 1
		}
	}
}

// lose remembers an involuntary loss.
func (s *logSession) lose(lock string, token uint64, reason dlmv1.Reason) {
	if len(s.losses) == lossesKept {
		s.losses = s.losses[1:]
	}
	s.losses = append(s.losses, logLoss{lock, token, reason})
}

func (l *logChecker) lock(name string) *logLock {
	for _, k := range l.locks {
		if k.name == name {
			return k
		}
	}
	k := &logLock{name: name}
	l.locks = append(l.locks, k)
	return k
}

// used says whether the lock is held, waited for, or in lock-delay.
func (k *logLock) used() bool { return len(k.holds)+len(k.queue) > 0 || k.delayed > 0 }

func (l *logChecker) file(name string) *logFile {
	for i := len(l.files) - 1; i >= 0; i-- {
		if f := l.files[i]; f.name == name && f.died == 0 {
			return f
		}
	}
	return nil
}

func (k *logLock) hold(token uint64) *logHold {
	for _, h := range k.holds {
		if h.token == token {
			return h
		}
	}
	return nil
}

// drop ends a hold.
func (k *logLock) drop(h *logHold, now uint64, involuntary bool) {
	k.changed = true
	for i, x := range k.holds {
		if x == h {
			k.holds = append(k.holds[:i:i], k.holds[i+1:]...)
			break
		}
	}
	if involuntary && h.delay > 0 && now+h.delay > k.delayed {
		k.delayed, k.delayBegan, k.delayShared = now+h.delay, now, h.shared
	}
}

// barred says whether a lock-delay forbids a grant. One that began in the very entry does not forbid a shared hold beside
// the shared one whose loss began it: of several things due at the stamp the grant may have come before the loss.
func (k *logLock) barred(now uint64, shared bool) bool {
	return k.delayed > now && !(k.delayBegan == now && k.delayShared && shared)
}

func (k *logLock) unqueue(w *logWait) {
	k.changed = true
	for i, x := range k.queue {
		if x == w {
			k.queue = append(k.queue[:i:i], k.queue[i+1:]...)
			return
		}
	}
}

// endSession takes the session's holds along. Its places in queues stay until the log answers them (G8 says that it does
// so in the same entry).
func (l *logChecker) endSession(s *logSession, why dlmv1.Reason) {
	s.ended, s.why, s.died = true, why, l.index
	l.endWaits(s)
	for _, k := range l.locks {
		for _, h := range append([]*logHold(nil), k.holds...) {
			if h.session == s.id {
				k.drop(h, l.now, why != dlmv1.Reason_REASON_SESSION_CLOSED || h.revoked)
			}
		}
	}
}

// endWaits: the session's places in queues mean nothing any more.
func (l *logChecker) endWaits(s *logSession) {
	for _, k := range l.locks {
		for _, w := range k.queue {
			w.gone = w.gone || w.session == s.id
		}
	}
}

// revoke invalidates a hold; it blocks until its lease as of now has ended.
func (l *logChecker) revoke(k *logLock, h *logHold, atOnce bool) {
	k.changed = true
	if !h.revoked {
		h.revoked = true
		if s := l.session(h.session); s != nil {
			if h.lease = s.deadline; l.version == core.Version1 {
				h.lease = math.MaxUint64 // answers of that version may have gone beyond it
			}
			s.lose(k.name, h.token, dlmv1.Reason_REASON_LOCK_REVOKED)
			if h.deadline == 0 || s.deadline < h.deadline {
				h.deadline = s.deadline
			}
		}
	}
	if atOnce {
		if s := l.session(h.session); s != nil {
			u := unblocked{k.name, h.token, h.deadline, l.index, h.lease}
			s.unblocked = append(s.unblocked, u)
			for _, token := range append(h.former, h.token) {
				l.revokedNow[token] = u
			}
		}
		k.drop(h, l.now, true)
	}
}

// unconfirmed are the session's revoked holds whose locks have moved on, and which its client has not confirmed. Version 1 forgets
// them with the lease as of the revoke.
func (l *logChecker) unconfirmed(s *logSession) []unblocked {
	if l.version == core.Version1 {
		s.unblocked = slices.DeleteFunc(s.unblocked, func(u unblocked) bool { return u.until <= l.now })
	}
	return s.unblocked
}

// revokedLease is the lease as of the first revoke that the session's client has not confirmed, if there is one. Nothing but an answer
// that names the lost holds may let it believe in a later one (G2).
func (l *logChecker) revokedLease(s *logSession) (lease uint64, ok bool) {
	lease = math.MaxUint64
	for _, k := range l.locks {
		for _, h := range k.holds {
			if h.session == s.id && h.revoked {
				lease, ok = min(lease, h.lease), true
			}
		}
	}
	for _, u := range l.unconfirmed(s) {
		lease, ok = min(lease, u.lease), true
	}
	return lease, ok
}

// renewed prolongs the lease. From the first renewal after a revoke on answers say the lease as it was before, until all is confirmed.
func (l *logChecker) renewed(s *logSession, sent time.Duration) {
	if _, unsure := l.revokedLease(s); unsure && s.frozen == 0 && l.version != core.Version1 {
		s.frozen = s.deadline
	}
	s.deadline, s.lastSent = max(s.deadline, l.now+s.ttl), sent
}

// leaseTold judges the lease that an answer tells. lists: it names the lost holds.
func (l *logChecker) leaseTold(s *logSession, a *dlmv1.Answer, lists bool) {
	l.w.Checked("G2 told")
	if lease, unsure := l.revokedLease(s); unsure && !lists && a.GetSessionDeadline() > lease && l.version != core.Version1 {
		l.w.Fail("G2", "position %d: session %d is told the deadline %d, and not that a hold was revoked when its lease ended at %d: it could believe in it beside the next holder",
			l.index, s.id, a.GetSessionDeadline(), lease)
	}
	want := s.deadline
	if s.frozen != 0 && !lists {
		want = s.frozen
	}
	l.w.Checked("G9")
	if a.GetSessionDeadline() != want {
		l.w.Fail("G9", "position %d: session %d is told the deadline %d, by its renewals it is %d", l.index, s.id, a.GetSessionDeadline(), want)
	}
}

func (l *logChecker) atOnce(s *logSession, lock string, token uint64) bool {
	return slices.ContainsFunc(l.unconfirmed(s), func(u unblocked) bool { return u.lock == lock && u.token == token })
}

// due lets everything happen that the stamp has reached.
func (l *logChecker) due(trueNow time.Duration) {
	for _, s := range l.sessions {
		if s.ended || s.deadline > l.now {
			continue
		}
		l.w.Checked("G9")
		if early := s.lastSent + time.Duration(float64(s.ttl)/(1+float64(l.rates)/1e6)) - trueNow; early > time.Microsecond {
			l.w.Fail("G9", "session %d expires %v before TTL/rho has passed since its last renewal was sent", s.id, early)
		}
		why := dlmv1.Reason_REASON_SESSION_EXPIRED
		if s.revoked {
			why = dlmv1.Reason_REASON_SESSION_REVOKED
		} else {
			l.expired = append(l.expired, s.id)
		}
		for _, k := range l.locks {
			for _, h := range k.holds {
				if h.session == s.id {
					l.runsOut(h, trueNow)
				}
			}
		}
		l.endSession(s, why)
	}
	for _, k := range l.locks {
		for _, h := range append([]*logHold(nil), k.holds...) {
			if h.deadline > 0 && h.deadline <= l.now {
				l.runsOut(h, trueNow)
				switch s := l.session(h.session); {
				case s == nil:
				case !h.revoked:
					s.lose(k.name, h.token, dlmv1.Reason_REASON_HOLD_LIMIT)
				case l.version != core.Version1:
					s.unblocked = append(s.unblocked, unblocked{k.name, h.token, h.deadline, l.index, h.lease})
				}
				k.drop(h, l.now, true)
			}
		}
		if k.delayed > 0 && k.delayed <= l.now {
			k.delayed, k.changed = 0, true
		}
	}
}

// runsOut notes that time ends a hold.
func (l *logChecker) runsOut(h *logHold, trueNow time.Duration) {
	if _, over := l.ranOut[h.token]; !over {
		l.ranOut[h.token] = trueNow
	}
}
