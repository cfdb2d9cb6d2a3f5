package probe

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/sim/internal/observe"
)

// The probes that are visible in messages, and in the processes of clients and servers.

// frameSent processes a frame that a client sends.
func (t *Tracker) frameSent(f observe.ClientFrame) {
	now := t.run.Now()
	t.HitIf(Throttled, f.Client.Library().HeldBack() > 0)
	for _, r := range f.Frame.GetRequests() {
		if r.GetSequence() == 0 {
			continue
		}
		q := t.request(r)
		q.sent = now
		q.sends++
		if s := t.sessions[r.GetSession()]; s != nil && r.GetInstance() == s.instance {
			s.client = f.Client.ID()
		}
		if op := r.GetRelease(); op != nil && q.sends == 1 {
			t.HitIf(UnwantedGrantReleased, !t.claimed[op.GetToken()])
		}
	}
}

// frameArrived processes a frame just before the server does.
func (t *Tracker) frameArrived(f *dlmv1.ClientFrame) {
	for _, r := range f.GetRequests() {
		switch op := r.GetOp().(type) {
		case *dlmv1.Request_Open:
			if s := t.opens[string(op.Open.GetKey())]; s != nil {
				t.HitIf(OpenAgain, !s.ended)
				t.HitIf(OpenTooLate, s.ended)
			}
			continue
		case *dlmv1.Request_Attach:
			continue
		}
		s := t.sessions[r.GetSession()]
		if s != nil {
			t.HitIf(AfterSessionEnd, s.ended)
			t.HitIf(FencedOff, r.GetInstance() < s.instance)
		}
		t.requestArrived(t.request(r))
	}
}

// requestArrived processes the arrival of each copy of a request.
func (t *Tracker) requestArrived(q *seenRequest) {
	q.arrivals++
	if q.arrivals == 1 {
		q.incarnation = t.incarnation
	}
	t.HitIf(AcquireAfterCancel, q.cancelledEarly && q.index == 0)
	if q.arrivals == 1 {
		return
	}
	switch {
	case q.answer != nil:
		t.Hit(DupOfApplied)
		t.HitIf(DupAcrossRestart, q.incarnation < t.incarnation)
		t.HitIf(DupAfterRelease, q.released)
	case q.waiting:
		t.HitIf(DupOfWaiter, q.queuedIn < t.incarnation)
	case q.index == 0 && q.incarnation < t.incarnation:
		t.Hit(LostAndSentAgain)
		q.incarnation = t.incarnation
	default:
		t.Hit(DupWhilePending)
	}
}

// frameReceived processes a frame that a client has received.
func (t *Tracker) frameReceived(f observe.ServerFrame) {
	t.HitIf(ClockMissed, f.MissedTime)
	for _, n := range f.Frame.GetNotices() {
		switch n.GetKind() {
		case dlmv1.Notice_KIND_LOCK_LOST:
			t.lossReported[n.GetToken()] = true
		case dlmv1.Notice_KIND_QUEUED:
			q := t.requests[requestID{n.GetSession(), n.GetSequence()}]
			t.HitIf(QueuedTooLate, q != nil && q.grantReceived)
		}
	}
	for _, a := range f.Frame.GetAnswers() {
		t.answerReceived(a)
	}
}

func (t *Tracker) answerReceived(a *dlmv1.Answer) {
	s := t.sessions[a.GetSession()]
	t.HitIf(AnswerAfterLapse, s != nil && s.lapsed && a.GetReason() == dlmv1.Reason_REASON_OK)
	for _, x := range a.GetLosses() {
		if a.GetSequence() == 0 {
			t.lossReported[x.GetToken()] = true // after a takeover, the notice has gone to the former instance
		}
		if h := t.holds[x.GetToken()]; h != nil && h.session.id == a.GetSession() && !t.lossReported[x.GetToken()] {
			t.lossReported[x.GetToken()] = true
			t.Hit(NoticeLost)
		}
	}
	q := t.requests[requestID{a.GetSession(), a.GetSequence()}]
	if q == nil || q.r == nil {
		return
	}
	op := q.r.GetAcquire()
	switch a.GetReason() {
	case dlmv1.Reason_REASON_OK:
		if op != nil && !q.grantReceived {
			q.grantReceived = true
			t.HitIf(GrantLearnedByRetry, q.answer != nil && q.sent > q.answered)
		}
	case dlmv1.Reason_REASON_WINDOW_FULL:
		t.Hit(WindowFull)
	case dlmv1.Reason_REASON_OVERLOADED:
		t.Hit(Overloaded)
	case dlmv1.Reason_REASON_INVALID:
		t.HitIf(LimitValue, op != nil && a.GetLimit() != 0)
		t.HitIf(LimitAppend, q.r.GetAppend() != nil && a.GetLimit() != 0)
	}
}

// notified processes a notification from a client's library.
func (t *Tracker) notified(e observe.Notification) {
	switch e.Kind {
	case observe.SessionLost:
		s := t.sessions[e.Session]
		if s == nil || !e.CausedBy(observe.Expired) || e.CausedBy(observe.FromServer) {
			return
		}
		s.lapsed = true
		t.HitIf(LapsedFirst, !s.ended)
		woke := e.Client.StalledUntil()
		t.HitIf(WokeLapsed, woke > 0 && t.run.Now()-woke < 50*time.Millisecond)
	case observe.LockLost:
		h := t.holds[e.Token]
		t.HitIf(HoldLimitFirst, h != nil && !h.revoked && e.CausedBy(observe.HoldLimit))
	}
}

// frameThawed processes a frame that a client sends after stalling between deciding and sending.
func (t *Tracker) frameThawed(f observe.ClientFrame) {
	for _, r := range f.Frame.GetRequests() {
		s := t.sessions[r.GetSession()]
		t.HitIf(FrozenFrames, s != nil && s.ended)
	}
}

// serverStarted processes a recovery. The lock table holds the snapshot, and no later entry yet.
func (t *Tracker) serverStarted(rec observe.Recovery) {
	t.incarnation, t.justStarted = rec.Server.Incarnation(), true
	t.HitIf(TornTail, rec.Report.TornBytes > 0)
	if rec.Snapshot.Index == 1 {
		return
	}
	t.HitIf(SnapshotAndLog, len(rec.Entries) > 0)
	all := rec.Server.Table().Read(&dlmv1.Read{Op: &dlmv1.Read_ListLocks{ListLocks: &dlmv1.ListLocks{}}})
	waits, revoked := false, false
	for _, k := range all.GetLocks() {
		waits = waits || len(k.GetWaiters()) > 0
		for _, h := range k.GetHolders() {
			revoked = revoked || h.GetRevoked()
		}
	}
	t.HitIf(SnapshotWaiters, waits)
	t.HitIf(SnapshotRevoked, revoked)
}

// duringSnapshot detects entries that are applied while a snapshot is being encoded.
func (t *Tracker) duringSnapshot(e observe.Entry) {
	if _, encoding := e.Server.Node().Snapshotting(); !encoding {
		return
	}
	t.Hit(AppliedDuringSnapshot)
	endsSession := func(event core.Event) bool { return event.Kind == core.EventEnded }
	t.HitIf(SessionEndsDuringSnapshot, slices.ContainsFunc(e.Output.Events, endsSession))
}

// serverKilled inspects a server just before its process ends.
func (t *Tracker) serverKilled(s observe.Server) {
	t.HitIf(DiesBeforeLeading, !s.Node().Leading())
	disk := s.DiskState()
	t.HitIf(DiesDuringBothTasks, disk.WritingLog && disk.WritingFiles)
}

func (t *Tracker) callEnded(r observe.Result) {
	if r.Read != nil {
		t.read(r.Call.Read, r.Read)
	}
	if r.CausedBy(observe.TooOld) {
		t.run.Count("too old")
	}
}

// read processes the response to a read.
func (t *Tracker) read(r *dlmv1.Read, a *dlmv1.ReadAnswer) {
	op := r.GetCheckToken()
	if op == nil || !a.GetCurrent() {
		return
	}
	h := t.holds[op.GetToken()]
	t.HitIf(CheckedShared, h != nil && h.shared && h.lock.holds[0] != h && !h.lock.holds[0].revoked)
}
