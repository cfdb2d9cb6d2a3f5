package check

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

// LogSession is a session in the model.
type LogSession struct {
	ID, TTL, Deadline, Instance uint64
	who                         string // has opened it, or attached to it
	label                       string
	window                      uint64 // how many sequences the server remembers
	// frozen is what answers say instead of deadline, if it is not 0: the lease as of a revoke that is not confirmed.
	frozen         uint64
	highest        uint64
	Ended, Revoked bool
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

// Window returns how many sequences the server remembers for the session.
func (s *LogSession) Window() uint64 { return s.window }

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
	token, Until, from uint64 // from: log position of the revoke
	lease              uint64 // as of the revoke
}

type logHold struct {
	Session, Token, deadline, limit, Delay uint64
	holdMode
	Suspended holdMode // the semaphore hold that it was upgraded from
	Revoked   bool
	sequence  uint64 // of its acquire; 0 in version 1
	lease     uint64 // of the session, as of the revoke
	value     string
	goesOn    bool     // its deadline is that of the hold that it replaced
	Former    []uint64 // tokens that it had before its changes of mode; its holder may still go by them
	slots     []uint64

	// For the history.
	granted, date, waited uint64
	exits                 []reportedExit // at most one
	keptOn                bool           // it got a hold limit after its exit was reported
	toBeKept              bool           // its release has keep_nanos

	// For its minimum hold time. While it is kept, Session is 0.
	minimum uint64
	keptFor uint64 // its former session
	keptWho string // that session's client
	expired bool   // it is kept after that session has expired
}

type logWait struct {
	session, sequence, deadline, limit, delay, minimum uint64
	holdMode
	together int    // so many locks are granted at once; 0 = this one alone
	replaces uint64 // token of the hold that it takes the place of
	value    string
	gone     bool // its session or instance is: it will be answered in this entry
	bound    time.Duration
	since    uint64 // when it was asked for
}

type logLock struct {
	Name    string
	Holds   []*logHold
	queue   []*logWait
	delayed uint64 // end of the lock-delay
	delayOf string // the client for whose quota it counts
	// The loss that began it: when, and of a shared hold?
	delayBegan  uint64
	delayShared bool
	changed     bool // since the last version
	handed      handOverTarget
	freeing     []uint64 // the slots of holds that end in this step, perhaps only after a grant
	history     []lockVersion
}

// lockVersion is a lock's state from a log index on.
type lockVersion struct {
	index   uint64
	holds   []logHold
	waits   []logWait
	delayed uint64
}

// logFile is a file from its creation to its deletion.
type logFile struct {
	Name, Lock string
	ID         uint64
	Data       []byte
	lengths    []fileLength
	Born, Died uint64 // log positions; died 0 = lives
}

// fileLength is the file's length from a log position on.
type fileLength struct{ index, length uint64 }

// Session looks up a session by its ID.
func (l *LogChecker) Session(id uint64) *LogSession {
	for i := len(l.Sessions) - 1; i >= 0; i-- {
		if l.Sessions[i].ID == id {
			return l.Sessions[i]
		}
	}
	return nil
}

func (s *LogSession) slot(sequence uint64) *logSlot {
	if i, ok := s.find(sequence); ok {
		return s.slots[i]
	}
	return nil
}

func (s *LogSession) find(sequence uint64) (int, bool) {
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

func (s *LogSession) add(slot *logSlot) {
	i, _ := s.find(slot.sequence)
	s.slots = slices.Insert(s.slots, i, slot)
	s.kept = min(s.kept, i)
}

// take gives a request its place: what it passes over stays open only if its client says that it still awaits it.
func (s *LogSession) take(r *dlmv1.Request, slot *logSlot, version uint64) {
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
func (s *LogSession) passedOver(sequence uint64) bool {
	_, open := slices.BinarySearch(s.gaps, sequence)
	return sequence <= s.highest && !open
}

// forget marks what the client awaits no longer.
func (s *LogSession) forget(watermark uint64, awaited []uint64) {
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
func (s *LogSession) lose(lock string, token uint64, reason dlmv1.Reason) {
	if len(s.losses) == lossesKept {
		s.losses = s.losses[1:]
	}
	s.losses = append(s.losses, logLoss{lock, token, reason})
}

// Lock looks up a lock by its name.
func (l *LogChecker) Lock(name string) *logLock {
	for _, k := range l.Locks {
		if k.Name == name {
			return k
		}
	}
	k := &logLock{Name: name}
	l.Locks = append(l.Locks, k)
	return k
}

// Used says whether the lock is held, waited for, or in lock-delay.
func (k *logLock) Used() bool { return len(k.Holds)+len(k.queue) > 0 || k.delayed > 0 }

func (l *LogChecker) file(name string) *logFile {
	for i := len(l.Files) - 1; i >= 0; i-- {
		if f := l.Files[i]; f.Name == name && f.Died == 0 {
			return f
		}
	}
	return nil
}

// Hold looks up a hold by its token.
func (k *logLock) Hold(token uint64) *logHold {
	for _, h := range k.Holds {
		if h.Token == token {
			return h
		}
	}
	return nil
}

// drop ends a hold.
func (l *LogChecker) drop(k *logLock, h *logHold, involuntary bool) {
	k.changed = true
	for i, x := range k.Holds {
		if x == h {
			k.Holds = append(k.Holds[:i:i], k.Holds[i+1:]...)
			break
		}
	}
	if involuntary || l.Session(h.Session).Ended {
		k.freeing = append(k.freeing, h.slots...)
	}
	if involuntary {
		l.delay(k, h)
	}
}

// delay begins the lock-delay of a lost hold.
func (l *LogChecker) delay(k *logLock, h *logHold) {
	if now := l.Now; h.Delay > 0 && now+h.Delay > k.delayed {
		k.delayed, k.delayBegan, k.delayShared = now+h.Delay, now, h.shared
		if s := l.Session(h.Session); s != nil && l.version >= core.Version3 {
			k.delayOf = named(s.who)
		}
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
// so in the same entry). op is nil unless the session is closed.
func (l *LogChecker) endSession(s *LogSession, why dlmv1.Reason, op *dlmv1.Close) {
	for _, h := range op.GetHolds() {
		l.amend(s, h.GetToken(), h.GetEnding())
	}
	s.Ended, s.why, s.died = true, why, l.Index
	l.endWaits(s)
	for _, k := range l.Locks {
		for _, h := range append([]*logHold(nil), k.Holds...) {
			switch {
			case h.Session != s.ID:
			case h.Revoked, op == nil && l.limitPassesFirst(h):
				l.drop(k, h, true)
			case op != nil:
				l.endAsDeclared(k, h, endingIn(op, h.Token), dlmv1.EndedHold_END_SESSION_CLOSED)
			default:
				l.dropOrKeep(k, h, true, h.minimum)
			}
		}
	}
}

// limitPassesFirst reports whether a hold's limit passes before its session's lease does.
func (l *LogChecker) limitPassesFirst(h *logHold) bool {
	return h.deadline != 0 && h.deadline < l.Session(h.Session).Deadline
}

// endWaits: the session's places in queues mean nothing any more.
func (l *LogChecker) endWaits(s *LogSession) {
	for _, k := range l.Locks {
		for _, w := range k.queue {
			w.gone = w.gone || w.session == s.ID
		}
	}
}

// revoke invalidates a hold; it blocks until its lease as of now has ended.
func (l *LogChecker) revoke(k *logLock, h *logHold, atOnce bool) {
	k.changed = true
	if !h.Revoked {
		h.Revoked = true
		if s := l.Session(h.Session); s != nil {
			if h.lease = s.Deadline; l.version == core.Version1 {
				h.lease = math.MaxUint64 // answers of that version may have gone beyond it
			}
			s.lose(k.Name, h.Token, dlmv1.Reason_REASON_LOCK_REVOKED)
			if h.deadline == 0 || s.Deadline < h.deadline {
				h.deadline = s.Deadline
			}
		}
	}
	if atOnce {
		if s := l.Session(h.Session); s != nil {
			u := unblocked{k.Name, h.Token, h.deadline, l.Index, h.lease}
			s.unblocked = append(s.unblocked, u)
			for _, token := range append(h.Former, h.Token) {
				l.RevokedNow[token] = u
			}
		}
		l.drop(k, h, true)
	}
}

// unconfirmed are the session's revoked holds whose locks have moved on, and which its client has not confirmed. Version 1 forgets
// them with the lease as of the revoke.
func (l *LogChecker) unconfirmed(s *LogSession) []unblocked {
	if l.version == core.Version1 {
		s.unblocked = slices.DeleteFunc(s.unblocked, func(u unblocked) bool { return u.Until <= l.Now })
	}
	return s.unblocked
}

// revokedLease is the lease as of the first revoke that the session's client has not confirmed, if there is one. Nothing but an answer
// that names the lost holds may let it believe in a later one (G2).
func (l *LogChecker) revokedLease(s *LogSession) (lease uint64, ok bool) {
	lease = math.MaxUint64
	for _, k := range l.Locks {
		for _, h := range k.Holds {
			if h.Session == s.ID && h.Revoked {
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
func (l *LogChecker) renewed(s *LogSession, sent time.Duration) {
	if _, unsure := l.revokedLease(s); unsure && s.frozen == 0 && l.version != core.Version1 {
		s.frozen = s.Deadline
	}
	s.Deadline, s.lastSent = max(s.Deadline, l.Now+s.TTL), sent
}

// leaseTold judges the lease that an answer tells. lists: it names the lost holds.
func (l *LogChecker) leaseTold(s *LogSession, a *dlmv1.Answer, lists bool) {
	l.w.Checked("G2 told")
	if lease, unsure := l.revokedLease(s); unsure && !lists && a.GetSessionDeadline() > lease && l.version != core.Version1 {
		l.w.Fail("G2", "position %d: session %d is told the deadline %d, and not that a hold was revoked when its lease ended at %d: it could believe in it beside the next holder",
			l.Index, s.ID, a.GetSessionDeadline(), lease)
	}
	want := s.Deadline
	if s.frozen != 0 && !lists {
		want = s.frozen
	}
	l.w.Checked("G9")
	if a.GetSessionDeadline() != want {
		l.w.Fail("G9", "position %d: session %d is told the deadline %d, by its renewals it is %d", l.Index, s.ID, a.GetSessionDeadline(), want)
	}
}

func (l *LogChecker) atOnce(s *LogSession, lock string, token uint64) bool {
	return slices.ContainsFunc(l.unconfirmed(s), func(u unblocked) bool { return u.lock == lock && u.token == token })
}

// due lets everything happen that the stamp has reached.
func (l *LogChecker) due(trueNow time.Duration) {
	for _, s := range l.Sessions {
		if s.Ended || s.Deadline > l.Now {
			continue
		}
		l.w.Checked("G9")
		if early := s.lastSent + time.Duration(float64(s.TTL)/(1+float64(l.rates)/1e6)) - trueNow; early > time.Microsecond {
			l.w.Fail("G9", "session %d expires %v before TTL/rho has passed since its last renewal was sent", s.ID, early)
		}
		why := dlmv1.Reason_REASON_SESSION_EXPIRED
		if s.Revoked {
			why = dlmv1.Reason_REASON_SESSION_REVOKED
		} else {
			l.Expired = append(l.Expired, s.ID)
		}
		for _, k := range l.Locks {
			for _, h := range k.Holds {
				if h.Session == s.ID {
					l.runsOut(k, h, trueNow)
				}
			}
		}
		l.endSession(s, why, nil)
	}
	for _, k := range l.Locks {
		for _, h := range append([]*logHold(nil), k.Holds...) {
			if h.Kept() && h.deadline <= l.Now {
				k.free(h)
			} else if h.deadline > 0 && h.deadline <= l.Now {
				l.runsOut(k, h, trueNow)
				switch s := l.Session(h.Session); {
				case s == nil:
				case !h.Revoked:
					s.lose(k.Name, h.Token, dlmv1.Reason_REASON_HOLD_LIMIT)
				case l.version != core.Version1:
					s.unblocked = append(s.unblocked, unblocked{k.Name, h.Token, h.deadline, l.Index, h.lease})
				}
				l.drop(k, h, true)
			}
		}
		if k.delayed > 0 && k.delayed <= l.Now {
			k.delayed, k.delayOf, k.changed = 0, "", true
		}
	}
}

// runsOut notes that time ends a hold.
func (l *LogChecker) runsOut(k *logLock, h *logHold, trueNow time.Duration) {
	l.endedByTime(k, h)
	if _, over := l.ExpiredAt[h.Token]; !over {
		l.ExpiredAt[h.Token] = trueNow
	}
}
