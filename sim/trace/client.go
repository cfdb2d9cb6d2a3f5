package trace

import (
	"fmt"
	"slices"
	"strconv"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/digest"
	"dlm/sim/internal/observe"
)

// openCall is a call of an application whose request has not been seen yet.
type openCall struct {
	client int
	op     string
	event  uint64
}

type callKey struct {
	client      int
	incarnation uint64
	id          uint64
}

// opKey is equal for a call and for the request that it makes the engine send.
func opKey(r *dlmv1.Request) string {
	k := requestName(r) + " "
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_Open:
		return k
	case *dlmv1.Request_Acquire:
		k += op.Acquire.GetLock()
	case *dlmv1.Request_Release:
		k += op.Release.GetLock() + " " + strconv.FormatUint(op.Release.GetToken(), 10)
	case *dlmv1.Request_KeepAlive, *dlmv1.Request_Cancel:
		return ""
	case *dlmv1.Request_Close:
	default:
		k += strconv.FormatUint(digest.Op(r), 16)
	}
	return strconv.FormatUint(r.GetSession(), 10) + " " + k
}

func keyOfCall(c *observe.Call) callKey { return callKey{c.Client.ID(), c.Incarnation, c.ID} }

// CallMade records a call of an application.
func (t *Tracer) CallMade(call *observe.Call) {
	if t == nil {
		return
	}
	if call.Read != nil {
		t.byCall[keyOfCall(call)] = t.readCalled(call.Client, call.Read)
	} else {
		t.byCall[keyOfCall(call)] = t.requestCalled(call.Client, call.Session, call.Request)
	}
}

func (t *Tracer) requestCalled(c observe.Client, session uint64, op *dlmv1.Request) uint64 {
	r := &dlmv1.Request{Session: session, Op: op.GetOp()}
	e := Event{Lane: ClientLane(c.ID()), Kind: KindCall, What: requestName(r), Text: "calls " + describeRequest(r)}
	if session != 0 {
		e.Text += ", session " + strconv.FormatUint(session, 10)
	}
	e.tagRequest(r)
	event := t.addAsCause(e)
	t.calls = append(t.calls, openCall{client: c.ID(), op: opKey(r), event: event})
	return event
}

func (t *Tracer) readCalled(c observe.Client, r *dlmv1.Read) uint64 {
	e := Event{Lane: ClientLane(c.ID()), Kind: KindCall, What: "read", Text: "calls " + describeRead(r)}
	e.tagRead(r)
	return t.addAsCause(e)
}

// takeCall removes the open call that a new request belongs to, and returns its event. It returns 0 for
// a request that the engine sends by itself.
func (t *Tracer) takeCall(client int, r *dlmv1.Request) uint64 {
	key := opKey(r)
	for i, c := range t.calls {
		if key != "" && c.client == client && c.op == key {
			t.calls = slices.Delete(t.calls, i, i+1)
			return c.event
		}
	}
	return 0
}

// ClientReceived records an event for each response and notice in a frame.
func (t *Tracer) ClientReceived(c observe.Client, f *dlmv1.ServerFrame) {
	if t == nil {
		return
	}
	by := t.sim.Cause
	for _, a := range f.GetAnswers() {
		e := Event{
			Lane: ClientLane(c.ID()), Kind: KindAnswer, Text: "takes in " + describeAnswer(a),
			Sequence: a.GetSequence(),
			Refused:  a.GetReason() != dlmv1.Reason_REASON_OK, Index: a.GetIndex(), Causes: []uint64{by},
		}
		e.tagAnswer(a)
		for _, k := range answerKeys(a) {
			sent := t.requests[k]
			e.Causes = append(e.Causes, sent)
			if r := t.rec.Event(sent); r != nil {
				e.What = r.What
				if len(e.Locks) == 0 && len(r.Locks) == 1 {
					e.Locks = r.Locks
				}
			}
		}
		if len(a.GetKey()) > 0 && a.GetSession() != 0 {
			t.owners[a.GetSession()] = c.ID()
		}
		t.addAsCause(e)
		for _, k := range answerKeys(a) {
			t.received[k] = t.sim.Cause
		}
	}
	for _, n := range f.GetNotices() {
		e := Event{
			Lane: ClientLane(c.ID()), Kind: KindNotice, Text: "takes in " + describeNotice(n), Causes: []uint64{by},
		}
		addTo(&e.Sessions, n.GetSession())
		addTo(&e.Locks, n.GetLock())
		addTo(&e.Tokens, n.GetToken())
		t.addAsCause(e)
	}
}

var notificationNames = map[observe.NotificationKind]string{
	observe.SessionLost: "session lost", observe.LockLost: "lock lost", observe.Contended: "contended",
	observe.Queued: "queued", observe.Connected: "connected", observe.Disconnected: "disconnected",
}

// Notified records a notification from a library to its application.
func (t *Tracer) Notified(ev observe.Notification) {
	if t == nil || ev.Kind == observe.Connected || ev.Kind == observe.Disconnected {
		return
	}
	e := Event{
		Lane: ClientLane(ev.Client.ID()), Kind: KindNotice, What: notificationNames[ev.Kind],
		Text: "tells the application: " + notificationNames[ev.Kind],
	}
	if ev.Lock != "" {
		e.Text += " " + ev.Lock
	}
	if ev.Token != 0 {
		e.Text += fmt.Sprintf(", token %d", ev.Token)
	}
	if ev.Err != nil {
		e.Text += ": " + ev.Err.Error()
	}
	addTo(&e.Sessions, ev.Session)
	addTo(&e.Locks, ev.Lock)
	addTo(&e.Tokens, ev.Token)
	t.add(e)
}

// CallEnded records the result of a call.
func (t *Tracer) CallEnded(result observe.Result) {
	if t == nil {
		return
	}
	e := Event{
		Lane: ClientLane(result.Call.Client.ID()), Kind: KindReturn, Refused: result.Err != nil, Text: "returns ",
	}
	call := t.byCall[keyOfCall(result.Call)]
	delete(t.byCall, keyOfCall(result.Call))
	if made := t.rec.Event(call); made != nil {
		e.What, e.Locks = made.What, made.Locks
		e.Sessions, e.Tokens = slices.Clone(made.Sessions), slices.Clone(made.Tokens)
		e.Text += "from " + made.Text[len("calls "):] + ": "
	}
	switch {
	case result.Err != nil:
		e.Text += result.Err.Error()
	case result.Answer != nil:
		e.Text += resultText(result.Answer)
		addTo(&e.Tokens, result.Answer.GetToken())
	case result.Read != nil:
		e.Text += readText(result.Call.Read, result.Read)
	case result.Joined != 0:
		e.Text += "OK: token " + strconv.FormatUint(result.Joined, 10) + ", which the session holds already"
		addTo(&e.Tokens, result.Joined)
	default:
		e.Text += "OK"
	}
	t.calls = slices.DeleteFunc(t.calls, func(o openCall) bool { return call != 0 && o.event == call })
	by := t.sim.Cause
	if result.Answer != nil {
		for _, k := range answerKeys(result.Answer) {
			if id := t.received[k]; id != 0 {
				by = id
			}
		}
	}
	e.Causes = []uint64{by, call}
	t.addAsCause(e)
}
