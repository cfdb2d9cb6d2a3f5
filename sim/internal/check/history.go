package check

import (
	"cmp"
	"slices"
	"strings"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/history"
	"dlm/sim/internal/model"
	"dlm/sim/internal/observe"
)

// historyRecorder records what clients called and what they were told, in true time, for the
// linearizability checker. It takes nothing from a server but the answers that reached a client.
type historyRecorder struct {
	*Suite
	calls    []*pastCall
	open     map[*observe.Call]*pastCall
	observed []history.Op         // grants, and the results of reads
	holds    map[uint64]*pastHold // by token
	tokens   []uint64             // in the order in which they became known

	holdLostAt    map[uint64]time.Duration // by token: when its client first reported it lost
	sessionLostAt map[uint64]time.Duration // by session, like the next two
	ttl           map[uint64]time.Duration
	renewedAt     map[uint64]time.Duration // when the newest request that succeeded was sent
}

type pastCall struct {
	*observe.Call
	request *dlmv1.Request // nil for a read, and for a call that the library has handled alone
	ended   time.Duration  // history.Never while it is open
	answer  *dlmv1.Answer  // nil if none has arrived
}

type pastHold struct {
	session     uint64
	lock        string
	shared      bool
	requestedAt time.Duration
	limit       uint64 // the hold limit, or 0
	unclaimed   bool   // no call has returned it, so the library may have released it at once
	replacement bool   // of another hold, whose deadline it keeps
}

func recordHistory(s *Suite) {
	h := &historyRecorder{
		Suite: s, open: map[*observe.Call]*pastCall{}, holds: map[uint64]*pastHold{},
		holdLostAt: map[uint64]time.Duration{}, sessionLostAt: map[uint64]time.Duration{},
		ttl: map[uint64]time.Duration{}, renewedAt: map[uint64]time.Duration{},
	}
	s.recorder = h
	s.On.CallMade.Subscribe(func(call *observe.Call) {
		c := &pastCall{Call: call, request: call.Request, ended: history.Never}
		h.open[call] = c
		h.calls = append(h.calls, c)
	})
	s.On.HoldJoined.Subscribe(func(j observe.Join) {
		if j.Unclaimed {
			h.sawHold(j.Token, j.Session, j.Lock, j.Shared)
		}
	})
	s.On.CallEnded.Subscribe(h.callEnded)
	s.On.Notified.Subscribe(h.notified)
	s.On.AnswerReceived.Subscribe(h.answerReceived)
}

// stamp fills in the caller and the interval of an operation.
func (c *pastCall) stamp(op history.Op) history.Op {
	op.Client, op.Session = c.Client.ID(), c.Session
	op.Call, op.Return = int64(c.Began), int64(c.ended)
	return op
}

func (h *historyRecorder) record(c *pastCall, op history.Op) {
	h.observed = append(h.observed, c.stamp(op))
}

func (h *historyRecorder) callEnded(r observe.Result) {
	c := h.open[r.Call]
	delete(h.open, r.Call)
	c.ended, c.answer = h.Now(), r.Answer
	switch {
	case r.Read != nil:
		h.recordRead(c, r.Read)
	case r.Err != nil:
	case r.Answer == nil: // it has only joined or left a reentrant hold
		c.request = nil
	case c.request.GetAcquire() != nil:
		h.recordGrants(c)
	case c.request.GetOpen() != nil || c.request.GetAttach() != nil:
		h.ttl[r.Session] = time.Duration(r.Answer.GetTtlNanos())
		for _, found := range r.Answer.GetHolds() {
			h.sawHold(found.GetToken(), r.Session, found.GetLock(), found.GetMode() == dlmv1.Mode_MODE_SHARED)
		}
	}
}

func (h *historyRecorder) recordGrants(c *pastCall) {
	acquire := c.request.GetAcquire()
	shared := acquire.GetMode() == dlmv1.Mode_MODE_SHARED
	for _, grant := range model.GrantsOf(acquire, c.answer) {
		h.setHold(grant.GetToken(), &pastHold{
			session: c.Session, lock: grant.GetLock(), shared: shared, requestedAt: c.Began,
			limit: acquire.GetHoldLimitNanos(), replacement: acquire.GetReplaces() != 0,
		})
		h.record(c, history.Op{Kind: history.Grant, Lock: grant.GetLock(), Token: grant.GetToken(), Shared: shared})
	}
}

func (h *historyRecorder) setHold(token uint64, hold *pastHold) {
	if h.holds[token] == nil {
		h.tokens = append(h.tokens, token)
	}
	h.holds[token] = hold
}

// sawHold records a hold whose grant may not have reached any caller. It was granted after the
// session's first acquire of that lock. If there is none, no order of operations will explain it.
func (h *historyRecorder) sawHold(token, session uint64, lock string, shared bool) {
	if h.holds[token] != nil {
		return
	}
	for _, c := range h.calls {
		acquire := c.request.GetAcquire()
		if acquire != nil && c.Session == session && slices.Contains(model.LocksOf(acquire), lock) {
			hold := &pastHold{session: session, lock: lock, shared: shared, requestedAt: c.Began, unclaimed: true}
			h.setHold(token, hold)
			return
		}
	}
}

func (h *historyRecorder) recordRead(c *pastCall, a *dlmv1.ReadAnswer) {
	readFile := c.Read.GetReadFile()
	if readFile != nil && a.GetReason() == dlmv1.Reason_REASON_NOT_FOUND {
		h.record(c, history.Op{Kind: history.NoFile, File: readFile.GetFile()})
	}
	if a.GetReason() != dlmv1.Reason_REASON_OK {
		return
	}
	if a.GetLock() != nil {
		h.recordView(c, a.GetLock())
	}
	for _, lock := range a.GetLocks() {
		h.recordView(c, lock)
	}
	if asked := c.Read.GetCheckToken(); asked != nil && a.GetCurrent() {
		h.record(c, history.Op{Kind: history.Current, Lock: asked.GetLock(), Token: asked.GetToken()})
	}
	for _, f := range a.GetFiles() {
		op := history.Op{Kind: history.ReadFile, File: f.GetFile(), Length: f.GetLength()}
		if readFile != nil {
			op.Offset, op.Data = readFile.GetOffset(), a.GetData()
		}
		h.record(c, op)
	}
}

func (h *historyRecorder) recordView(c *pastCall, lock *dlmv1.LockInfo) {
	if strings.HasPrefix(lock.GetLock(), observe.NaiveLockPrefix) {
		return // the calls of naive clients are not recorded
	}
	op := history.Op{Kind: history.View, Lock: lock.GetLock()}
	for _, holder := range lock.GetHolders() {
		if holder.GetKept() {
			continue // it has ended
		}
		seen := history.Holder{
			Session: holder.GetSession(), Token: holder.GetToken(),
			Shared: holder.GetMode() == dlmv1.Mode_MODE_SHARED, Revoked: holder.GetRevoked(),
		}
		h.sawHold(seen.Token, seen.Session, op.Lock, seen.Shared)
		op.Holders = append(op.Holders, seen)
	}
	h.record(c, op)
}

// finalContents records a file at the end of the run, as if a client had read it.
func (h *historyRecorder) finalContents(name string, data []byte) {
	now := int64(h.Now())
	h.observed = append(h.observed, history.Op{
		Kind: history.ReadFile, Client: -1, Call: now, Return: now, File: name, Length: uint64(len(data)), Data: data,
	})
}

func (h *historyRecorder) notified(n observe.Notification) {
	switch n.Kind {
	case observe.ModeChanged: // its call may have been abandoned
		if h.holds[n.NewToken] == nil {
			h.sawHold(n.NewToken, n.Session, n.Lock, n.Shared)
		}
	case observe.LockLost:
		h.holdLostAt[n.Token] = cmp.Or(h.holdLostAt[n.Token], h.Now())
	case observe.SessionLost:
		h.sessionLostAt[n.Session] = cmp.Or(h.sessionLostAt[n.Session], h.Now())
	}
}

// answerReceived notes that a request that succeeded has renewed its session, after it was sent.
func (h *historyRecorder) answerReceived(a observe.Answer) {
	if a.GetReason() != dlmv1.Reason_REASON_OK || a.GetIndex() == 0 || a.GetSequence() == 0 {
		return
	}
	session := a.GetSession()
	id := model.RequestID{Session: session, Instance: a.Client.Instance(session), Sequence: a.GetSequence()}
	if sent := h.replies.Out[id]; sent != nil {
		h.renewedAt[session] = max(h.renewedAt[session], sent.At)
	}
}
