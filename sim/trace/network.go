package trace

import (
	"cmp"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/netsim"
)

// Passage records that a message is sent, delivered or dropped. It is for netsim.Network.Observe.
func (t *Tracer) Passage(p *netsim.Passage) {
	if t == nil {
		return
	}
	from, to := ClientLane(p.Client), ServerLane(p.Server)
	client := p.Client
	if i, is := netsim.ServerOf(p.Client); is {
		from, client = ServerLane(i), -1
	}
	if p.Way == netsim.ToClient {
		from, to = to, from
	}
	e := Event{
		Lane: to, Client: client, Message: p.Message, To: to, Copy: p.Copy, Causes: []uint64{t.messages[p.Message]},
	}
	switch p.Step {
	case netsim.StepSent:
		t.recordSend(p, from, to)
		return
	case netsim.StepDelivered:
		e.Kind = KindDeliver
		e.Text = fmt.Sprintf("message %d arrives%s", p.Message, copyText(p.Copy))
	default:
		e.Kind, e.Lane, e.Until = KindDrop, from, p.Due
		e.What = dropNames[p.Step]
		e.Text = fmt.Sprintf("message %d %s%s", p.Message, dropTexts[p.Step], copyText(p.Copy))
	}
	if first := t.rec.Event(t.messages[p.Message]); first != nil {
		e.Locks, e.Sessions, e.Tokens = first.Locks, first.Sessions, first.Tokens
		e.What = cmp.Or(e.What, first.What)
		e.Text += ": " + first.Text[len(messageText(p.Message, to)):]
	}
	t.addAsCause(e)
}

func messageText(m uint64, to Lane) string { return fmt.Sprintf("message %d to %v: ", m, to) }

var dropNames = map[netsim.Step]string{
	netsim.StepDropped: "lost", netsim.StepCut: "cut", netsim.StepReset: "reset", netsim.StepGone: "gone",
}

var dropTexts = map[netsim.Step]string{
	netsim.StepDropped: "is lost on the way", netsim.StepCut: "meets a cut link",
	netsim.StepReset: "breaks its connection", netsim.StepGone: "finds nobody at the other end",
}

func copyText(c netsim.Copy) string {
	return [...]string{"", " (duplicate)", " (late copy)"}[c]
}

// addPart adds one item of a frame to the text of its message.
func (e *Event) addPart(what, text string) {
	if e.What == "" || e.What == opKeepAlive {
		e.What = what
	} else {
		e.Text += "; "
	}
	e.Text += text
}

// recordSend records that a message is sent, and describes its contents.
func (t *Tracer) recordSend(p *netsim.Passage, from, to Lane) {
	e := Event{
		Lane: from, Client: p.Client, Kind: KindSend, Message: p.Message, To: to,
		Text: messageText(p.Message, to), Until: p.Due,
	}
	var requests []requestKey
	if p.Client < 0 {
		what, text := describePeerTraffic(p)
		e.Client, e.What, e.Text = -1, what, e.Text+text
	} else if p.Way == netsim.ToServer {
		requests = t.clientFrame(&e, p.Frame)
	} else {
		t.serverFrame(&e, p.Frame)
	}
	id := t.add(e)
	t.messages[p.Message] = id
	for _, k := range requests {
		t.requests[k] = id
	}
}

func (t *Tracer) clientFrame(e *Event, frame []byte) (requests []requestKey) {
	var f dlmv1.ClientFrame
	if proto.Unmarshal(frame, &f) != nil {
		return nil
	}
	for _, r := range f.GetRequests() {
		k := keyOf(r)
		requests = append(requests, k)
		e.tagRequest(r)
		if before := t.requests[k]; before != 0 {
			e.Causes = append(e.Causes, before)
			e.addPart(requestName(r), describeRequest(r)+", again")
		} else {
			e.Causes = append(e.Causes, t.takeCall(e.Client, r))
			e.addPart(requestName(r), describeRequest(r))
		}
		if r.GetSession() != 0 {
			t.owners[r.GetSession()] = e.Client
		}
	}
	for _, r := range f.GetReads() {
		t.reads[readKey{e.Client, r.GetId()}] = r
		e.tagRead(r)
		e.addPart("read", describeRead(r))
	}
	e.Causes = append(e.Causes, t.sim.Cause)
	return requests
}

func (t *Tracer) serverFrame(e *Event, frame []byte) {
	var f dlmv1.ServerFrame
	if proto.Unmarshal(frame, &f) != nil {
		return
	}
	if f.GetHello() != nil {
		e.addPart("hello", "hello")
	}
	for _, a := range f.GetAnswers() {
		e.tagAnswer(a)
		for _, k := range answerKeys(a) {
			e.Causes = append(e.Causes, t.answers[k])
		}
		e.addPart("answer", describeAnswer(a))
	}
	for _, n := range f.GetNotices() {
		addTo(&e.Sessions, n.GetSession())
		addTo(&e.Locks, n.GetLock())
		addTo(&e.Tokens, n.GetToken())
		e.Causes = append(e.Causes, t.answers[requestKey{session: n.GetSession(), sequence: n.GetSequence()}])
		e.addPart("notice", describeNotice(n))
	}
	for _, a := range f.GetReads() {
		r := t.reads[readKey{e.Client, a.GetId()}]
		e.tagRead(r)
		e.addPart("read", fmt.Sprintf("%s (%d): %s", describeRead(r), a.GetId(), readText(r, a)))
	}
	// A duplicate is answered from its recorded result, so its arrival is a cause too.
	if by := t.rec.Event(t.sim.Cause); by != nil && by.Kind == KindDeliver {
		e.Causes = append(e.Causes, by.ID)
	}
}

// ServerReceived remembers which delivery brought each request of a frame to a server.
func (t *Tracer) ServerReceived(server int, f *dlmv1.ClientFrame) {
	if t == nil {
		return
	}
	by, at := t.sim.Cause, t.servers[server]
	for _, r := range f.GetRequests() {
		if k := keyOf(r); at.arrived[k] == 0 {
			at.arrived[k] = by
		}
	}
	if len(f.GetRequests()) > 0 {
		at.batch = append(at.batch, by)
	}
}

// Connection records that a client's connection has opened or closed.
func (t *Tracer) Connection(client int, conn uint64, open bool) {
	if t == nil {
		return
	}
	what := "connected"
	if !open {
		what = "disconnected"
	}
	t.addAsCause(Event{
		Lane: ClientLane(client), Kind: KindConnect, What: what, Text: fmt.Sprintf("connection %d: %s", conn, what),
	})
}

// Link records that one direction of a client's link is cut or healed.
func (t *Tracer) Link(client int, way netsim.Way, cut bool) {
	if t == nil {
		return
	}
	e := Event{Lane: ClientLane(client), Kind: KindMend, Way: way, Text: "the link to the server is mended"}
	if way == netsim.ToClient {
		e.Text = "the link from the server is mended"
	}
	if cut {
		e.Kind = KindCut
		e.Text = strings.Replace(e.Text, "mended", "cut", 1)
	}
	t.add(e)
}
