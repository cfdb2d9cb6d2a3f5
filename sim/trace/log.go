package trace

import (
	"fmt"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/model"
	"dlm/sim/internal/observe"
)

// lockRecord is a lock as the lock table shows it after an entry.
type lockRecord struct {
	name  string
	holds []holdRecord
	waits []waitRecord
}

type holdRecord struct {
	session, token  uint64
	shared, revoked bool
	deadline        uint64
	event           uint64 // its grant, or its revoke
}

type waitRecord struct {
	session, sequence uint64
	shared            bool
	event             uint64
}

// Entry records a log entry when the first server applies it. A later application, on any server, is
// recorded only if its result differs.
func (t *Tracer) Entry(applied observe.Entry) {
	if t == nil {
		return
	}
	t.applier = applied.Server
	index, hash := applied.Index, applied.Hash
	reqs, out := applied.Requests, applied.Output
	old, known := t.entries[index]
	if known && old.hash == hash {
		return
	}
	e := Event{
		Lane: ServerLane(t.applier.ID()), Client: -1, Kind: KindEntry, Index: index,
		Text: fmt.Sprintf("log position %d takes effect, %s", index, stampText(applied.Stamp)),
	}
	separator := ": "
	for _, r := range reqs {
		e.Causes = append(e.Causes, t.arrival(keyOf(r)))
		e.tagRequest(r)
		e.Text += separator + describeRequest(r)
		separator = "; "
		e.What = "batch"
	}
	e.Causes = append(e.Causes, t.servers[t.applier.ID()].written)
	if known {
		e.What, e.Text = "changed", e.Text+", and is not what it was before the restart"
	}
	id := t.add(e)
	t.entries[index] = logRecord{hash, id}
	answers := out.Answers
	for _, r := range reqs {
		if n := model.OwnAnswer(answers, r); n >= 0 && !model.IsQueued(out.Notices, r) {
			t.recordResult(id, index, r, answers[n])
		} else {
			t.recordResult(id, index, r, nil)
		}
	}
	for _, a := range answers {
		for _, k := range answerKeys(a) {
			if t.answers[k] == 0 || t.isQueued(k) {
				t.answers[k] = id
			}
		}
	}
	t.compareTable(id, index, reqs, answers, false)
	for _, n := range out.Notices {
		if n.GetKind() == dlmv1.Notice_KIND_SESSION_LOST {
			t.add(Event{
				Lane: ServerLane(t.applier.ID()), Client: t.owner(n.GetSession()), Kind: KindSession,
				What: reasonText(n.GetReason()), Index: index,
				Sessions: []uint64{n.GetSession()}, Causes: []uint64{id}, Text: describeNotice(n),
			})
		}
	}
}

// arrival returns the event in which a request arrived. If the process that received it has exited, it
// returns the event in which the request was sent.
func (t *Tracer) arrival(k requestKey) uint64 {
	for _, v := range t.servers {
		if id := v.arrived[k]; id != 0 {
			return id
		}
	}
	return t.requests[k]
}

// compareAfterRestart records how the lock table of a single server has changed across a restart. It does so
// when the server leads again.
func (t *Tracer) compareAfterRestart(v observe.Server, applied uint64) {
	if t.servers[v.ID()].upEvent == 0 {
		return
	}
	up := t.servers[v.ID()].upEvent
	t.servers[v.ID()].upEvent = 0
	if len(t.servers) > 1 {
		return // the other servers keep the state, and the checkers compare it
	}
	t.applier = v
	for i := applied + 1; t.entries[i].event != 0; i++ {
		delete(t.entries, i)
	}
	t.compareTable(up, applied, nil, nil, true)
}

// recordResult records the result of a request. a is nil if the request waits.
func (t *Tracer) recordResult(entry, index uint64, r *dlmv1.Request, a *dlmv1.Answer) {
	k := keyOf(r)
	if _, keep := r.GetOp().(*dlmv1.Request_KeepAlive); keep && a.GetReason() == dlmv1.Reason_REASON_OK {
		t.answers[k] = entry
		return
	}
	e := Event{
		Lane: ServerLane(t.applier.ID()), Client: t.owner(r.GetSession()), Kind: KindApply,
		What: requestName(r), Index: index, Sequence: r.GetSequence(),
		Causes: []uint64{t.arrival(k), entry, t.answers[k]}, Text: describeRequest(r),
	}
	e.tagRequest(r)
	if a == nil {
		e.Text += ": waits"
	} else {
		e.Text += ": " + resultText(a)
		e.Refused = a.GetReason() != dlmv1.Reason_REASON_OK
		e.tagAnswer(a)
		if by := t.rec.Event(e.Causes[0]); e.Client < 0 && by != nil {
			e.Client = by.Client
		}
	}
	id := t.add(e)
	for _, k := range append(answerKeys(a), k) {
		t.answers[k] = id
	}
}

func (t *Tracer) owner(session uint64) int {
	if c, ok := t.owners[session]; ok {
		return c
	}
	return -1
}

func (t *Tracer) isQueued(k requestKey) bool {
	for i := range t.locks {
		for _, w := range t.locks[i].waits {
			if w.session == k.session && w.sequence == k.sequence {
				return true
			}
		}
	}
	return false
}

// compareTable records the changes to the lock table. It reads the server's table, so that the trace does
// not depend on any checker.
func (t *Tracer) compareTable(entry, index uint64, reqs []*dlmv1.Request, answers []*dlmv1.Answer, restart bool) {
	now := t.readTable()
	if reqs == nil && !restart {
		reqs = []*dlmv1.Request{}
	}
	for i := range t.locks {
		before := &t.locks[i]
		after := lockRecord{name: before.name}
		if n := slices.IndexFunc(now, func(k lockRecord) bool { return k.name == before.name }); n >= 0 {
			after = now[n]
		}
		t.recordEnded(entry, index, before, &after, reqs)
	}
	for i := range now {
		before := lockRecord{name: now[i].name}
		if n := slices.IndexFunc(t.locks, func(k lockRecord) bool { return k.name == now[i].name }); n >= 0 {
			before = t.locks[n]
		}
		t.recordBegun(entry, index, &before, &now[i], answers)
	}
	t.locks = now
}

func (t *Tracer) readTable() (all []lockRecord) {
	after := ""
	for {
		page := t.applier.Table().Read(&dlmv1.Read{
			Op: &dlmv1.Read_ListLocks{ListLocks: &dlmv1.ListLocks{After: after}},
		})
		for _, k := range page.GetLocks() {
			l := lockRecord{name: k.GetLock()}
			for _, h := range k.GetHolders() {
				l.holds = append(l.holds, holdRecord{
					session: h.GetSession(), token: h.GetToken(), shared: h.GetMode() == dlmv1.Mode_MODE_SHARED,
					revoked:  h.GetRevoked(),
					deadline: h.GetHoldDeadline(),
				})
			}
			for _, w := range k.GetWaiters() {
				l.waits = append(l.waits, waitRecord{
					session: w.GetSession(), sequence: w.GetSequence(), shared: w.GetMode() == dlmv1.Mode_MODE_SHARED,
				})
			}
			all, after = append(all, l), l.name
		}
		if !page.GetMore() {
			return all
		}
	}
}

func (l *lockRecord) hold(token uint64) *holdRecord {
	if i := slices.IndexFunc(l.holds, func(h holdRecord) bool { return h.token == token }); i >= 0 {
		return &l.holds[i]
	}
	return nil
}

func (l *lockRecord) wait(session, sequence uint64) *waitRecord {
	i := slices.IndexFunc(l.waits, func(w waitRecord) bool { return w.session == session && w.sequence == sequence })
	if i >= 0 {
		return &l.waits[i]
	}
	return nil
}

// recordEnded records the holds and waits that are over, and the holds that were revoked.
func (t *Tracer) recordEnded(entry, index uint64, before, after *lockRecord, reqs []*dlmv1.Request) {
	for _, h := range before.holds {
		e := Event{
			Lane: ServerLane(t.applier.ID()), Client: t.owner(h.session), Index: index, Shared: h.shared,
			Locks:    []string{before.name},
			Sessions: []uint64{h.session}, Tokens: []uint64{h.token},
		}
		by, why := t.endedBy(entry, before.name, h, reqs)
		still := after.hold(h.token)
		if still == nil {
			e.Kind, e.What, e.Causes = KindEnd, why, []uint64{by, h.event}
			e.Text = fmt.Sprintf("%s, token %d of session %d ends: %s", before.name, h.token, h.session, why)
			t.add(e)
			continue
		}
		still.event = h.event
		if still.revoked && !h.revoked {
			e.Kind, e.Causes = KindRevoke, []uint64{by, h.event}
			e.Text = fmt.Sprintf("%s, token %d of session %d is revoked; it blocks the lock until confirmed or over%s",
				before.name, h.token, h.session, untilText(still.deadline))
			still.event = t.add(e)
		}
	}
	for _, w := range before.waits {
		if still := after.wait(w.session, w.sequence); still != nil {
			still.event = w.event
			continue
		}
		t.add(Event{
			Lane: ServerLane(t.applier.ID()), Client: t.owner(w.session), Kind: KindUnwait, Index: index,
			Shared: w.shared, Sequence: w.sequence,
			Locks: []string{before.name}, Sessions: []uint64{w.session}, Causes: []uint64{entry, w.event},
			Text: sequenceText(w.session, w.sequence) + " waits no longer for " + before.name,
		})
	}
}

// endedBy returns the event that ended a hold, and the reason. If no request of the entry did, the
// hold has expired. reqs is nil only after a restart.
func (t *Tracer) endedBy(entry uint64, lock string, h holdRecord, reqs []*dlmv1.Request) (uint64, string) {
	for _, r := range reqs {
		by := t.answers[keyOf(r)]
		switch op := r.GetOp().(type) {
		case *dlmv1.Request_Release:
			if op.Release.GetLock() == lock && (op.Release.GetToken() == h.token || r.GetSession() == h.session) {
				return by, fmt.Sprintf("released (%s, under token %d)",
					sequenceText(r.GetSession(), r.GetSequence()), op.Release.GetToken())
			}
		case *dlmv1.Request_Close:
			if r.GetSession() == h.session {
				return by, "session closed"
			}
		case *dlmv1.Request_Revoke:
			if op.Revoke.GetLock() == lock {
				return by, "revoked" + atOnceText(op.Revoke.GetNow())
			}
		case *dlmv1.Request_RevokeSession:
			if op.RevokeSession.GetSession() == h.session {
				return by, "session revoked" + atOnceText(op.RevokeSession.GetNow())
			}
		}
	}
	if reqs == nil {
		return entry, "lost: the log of the restarted server does not hold it"
	}
	return entry, "its time is over"
}

// recordBegun records new holds and new waits.
func (t *Tracer) recordBegun(entry, index uint64, before, after *lockRecord, answers []*dlmv1.Answer) {
	for i := range after.holds {
		h := &after.holds[i]
		if h.event != 0 {
			continue
		}
		e := Event{
			Lane: ServerLane(t.applier.ID()), Client: t.owner(h.session), Kind: KindGrant, Index: index,
			Shared: h.shared, Locks: []string{after.name},
			Sessions: []uint64{h.session}, Tokens: []uint64{h.token},
			Text: fmt.Sprintf("%s is granted to session %d: %s, token %d%s",
				after.name, h.session, modeText(h.shared), h.token, untilText(h.deadline)),
		}
		if before.hold(h.token) == nil {
			e.Causes = t.grantCauses(entry, before, h, answers)
		}
		h.event = t.add(e)
		t.grants[h.token] = h.event
		for _, a := range answers {
			if a.GetToken() == h.token && a.GetReason() == dlmv1.Reason_REASON_OK {
				for _, k := range answerKeys(a) {
					t.answers[k] = h.event
				}
			}
		}
	}
	for i := range after.waits {
		w := &after.waits[i]
		if w.event != 0 {
			continue
		}
		w.event = t.add(Event{
			Lane: ServerLane(t.applier.ID()), Client: t.owner(w.session), Kind: KindWait, Index: index,
			Shared: w.shared, Sequence: w.sequence,
			Locks: []string{after.name}, Sessions: []uint64{w.session},
			Causes: []uint64{t.answers[requestKey{session: w.session, sequence: w.sequence}], entry},
			Text: fmt.Sprintf("%s waits for %s (%s), place %d",
				sequenceText(w.session, w.sequence), after.name, modeText(w.shared), i+1),
		})
	}
}

// grantCauses returns the causes of a grant: the acquire, the ends of conflicting holds, and the entry.
func (t *Tracer) grantCauses(entry uint64, before *lockRecord, h *holdRecord, answers []*dlmv1.Answer) []uint64 {
	var causes []uint64
	for _, a := range answers {
		if !announces(a, h.token) {
			continue
		}
		if w := before.wait(a.GetSession(), a.GetSequence()); w != nil {
			causes = append(causes, w.event)
		}
		causes = append(causes, t.answers[requestKey{session: a.GetSession(), sequence: a.GetSequence()}])
	}
	for i := len(t.rec.events) - 1; i >= 0 && t.rec.events[i].ID > entry; i-- {
		if e := &t.rec.events[i]; e.Kind == KindEnd && e.Locks[0] == before.name {
			causes = append(causes, e.ID)
		}
	}
	return append(causes, entry)
}

// announces reports whether an answer grants the hold with this token. The answer to an acquire of several
// locks has the first one's token, and lists all holds. That to an attach lists holds, but has no token.
func announces(a *dlmv1.Answer, token uint64) bool {
	if a.GetReason() != dlmv1.Reason_REASON_OK || a.GetToken() == 0 {
		return false
	}
	return a.GetToken() == token || slices.ContainsFunc(a.GetHolds(), func(h *dlmv1.Hold) bool { return h.GetToken() == token })
}
