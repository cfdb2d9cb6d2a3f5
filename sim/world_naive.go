package sim

import (
	"strconv"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/netsim"
	"dlm/sim/internal/check"
	"dlm/sim/plan"
)

// naive is a client as somebody writes it who has read the comments of the .proto files and nothing else. It shares no code with the
// library, keeps no books of what it awaits (no watermark), and heeds neither notices nor the lists of losses. It counts its lease
// from any answer, as the comments allow, and says "held" until that is over. The checker of leases judges it like the others (G2).
//
// Naive clients want locks of their own, revoke them from each other, and are gone when the world heals.
type naive struct {
	w     *World
	id    int // on the network: behind those of the clients with an engine
	rng   *netsim.RNG
	clock clock
	up    bool
	// busy: it never sends keep-alives while it has something else to ask.
	busy bool

	conn, conns uint64 // conn 0 = there is none
	greeted     bool
	drift       uint64

	key               []byte
	session, instance uint64
	sequence          uint64
	ttl               time.Duration
	until             time.Duration // its lease, on its own clock
	renewed           time.Duration // when it last sent something new
	asked             []*naiveRequest
	lock              string
	token             uint64 // 0 = it holds nothing
	mine              uint64 // the token of the lock that nobody else wants
}

// naiveRequest is one without an answer.
type naiveRequest struct {
	message *dlmv1.Request
	first   time.Duration // when it was first sent
	last    time.Duration
}

const naiveLock = "naive-"

func newNaive(w *World, id int) *naive {
	rng := netsim.NewRNG(w.plan.Seed, plan.StreamNaive, uint64(id))
	n := &naive{w: w, id: id, rng: rng, up: true, busy: rng.Chance(500_000)}
	n.clock = clock{localAt: rng.Between(time.Hour, 1000*time.Hour), ppm: int64(rng.Uint64() % w.plan.Config.RateBound())}
	return n
}

func (n *naive) read() time.Duration { return n.clock.read(n.w.sim.Now()) }

// holds is what it says of a claim.
func (n *naive) holds(k *check.Claim) bool {
	return n.up && n.session == k.Session && n.token == k.Token && n.read() < n.until
}

// tick does what is due, again and again.
func (n *naive) tick() {
	n.w.leases.Invalidate()
	if n.w.healed {
		n.up = false
		n.w.leases.ClientDied(n.id)
		n.w.net.CloseClient(n.id, 0)
		return
	}
	n.act()
	n.w.sim.After(n.rng.Between(5*time.Millisecond, 150*time.Millisecond), n.tick)
}

func (n *naive) act() {
	n.lapse()
	now := n.read()
	switch {
	case n.conn == 0:
		n.conns++
		n.conn, n.greeted = n.conns, false
		n.w.net.Dial(n.id, n.conn, int(n.conns)%len(n.w.servers))
		return
	case !n.greeted:
		return
	}
	// What has no answer is asked again, under the same sequence.
	for _, r := range n.asked {
		if now-r.last > time.Second {
			n.send(r)
		}
	}
	if n.session == 0 {
		if len(n.asked) == 0 {
			n.key = make([]byte, 16)
			_, _ = n.rng.Read(n.key)
			n.ask(&dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: n.key, TtlNanos: uint64(n.rng.Between(time.Second, 3*time.Second))}}})
		}
		return
	}
	if now-n.renewed > n.ttl/3 {
		n.ask(&dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}})
	}
	if len(n.asked) == 0 {
		n.next()
	}
}

// next asks for something new.
func (n *naive) next() {
	own := naiveLock + "own-" + strconv.Itoa(n.id)
	switch {
	case n.rng.Chance(80_000):
		n.ask(&dlmv1.Request{Op: &dlmv1.Request_Revoke{Revoke: &dlmv1.Revoke{Lock: naiveLock + "0"}}})
	case n.token == 0 && n.rng.Chance(400_000):
		n.lock = naiveLock + "0"
		n.ask(&dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: &dlmv1.Acquire{Lock: n.lock}}})
	case n.token != 0 && n.rng.Chance(30_000):
		token := n.token
		n.token = 0 // it stops before it says so
		n.ask(&dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: n.lock, Token: token}}})
	case !n.busy:
	case n.mine == 0:
		n.ask(&dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: &dlmv1.Acquire{Lock: own}}})
	default:
		token := n.mine
		n.mine = 0
		n.ask(&dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: own, Token: token}}})
	}
}

func (n *naive) ask(r *dlmv1.Request) {
	if r.GetOpen() == nil {
		n.sequence++
		if n.rng.Chance(1000) { // sequences that are no count, such as times, run ahead of every window
			n.sequence += 1 << 32
		}
		r.Session, r.Instance, r.Sequence = n.session, n.instance, n.sequence
	}
	n.renewed = n.read()
	q := &naiveRequest{message: r, first: n.renewed}
	n.asked = append(n.asked, q)
	n.send(q)
}

func (n *naive) send(r *naiveRequest) {
	r.last = n.read()
	f := &dlmv1.ClientFrame{Requests: []*dlmv1.Request{r.message}}
	n.w.mark("naive client sends", uint64(n.id), 1, check.HashClientFrame(f))
	n.w.replies.Request(n.w.sim.Now(), r.message)
	n.w.gives.sent(r.message)
	b, err := f.MarshalVT()
	if err != nil {
		n.w.fail("sim", "a frame does not encode: %v", err)
		return
	}
	n.w.net.SendToServer(n.id, n.conn, b)
}

// lapse: its lease is over, so it has lost everything, and begins anew.
func (n *naive) lapse() {
	if n.session != 0 && n.read() >= n.until {
		n.forget()
	}
}

func (n *naive) forget() {
	n.session, n.sequence, n.token, n.mine, n.until, n.asked = 0, 0, 0, 0, 0, nil
}

func (n *naive) disconnected(conn uint64) {
	if conn == n.conn {
		n.conn = 0
	}
}

func (n *naive) receive(conn uint64, frame []byte) {
	if !n.up || conn != n.conn {
		return
	}
	n.w.leases.Invalidate()
	var f dlmv1.ServerFrame
	if err := f.UnmarshalVT(frame); err != nil {
		n.w.fail("sim", "a frame does not decode: %v", err)
		return
	}
	if f.GetHello() != nil {
		n.greeted, n.drift = true, f.GetHello().GetDriftPpm()
		for _, r := range n.asked {
			n.send(r)
		}
	}
	for _, a := range f.GetAnswers() {
		n.w.replies.Answer(a)
		n.lapse()
		n.answer(a)
	}
}

func (n *naive) answer(a *dlmv1.Answer) {
	var r *naiveRequest
	for i, q := range n.asked {
		if q.message.GetSession() == a.GetSession() && q.message.GetSequence() == a.GetSequence() || q.message.GetOpen() != nil && string(a.GetKey()) == string(n.key) {
			r = q
			if a.GetIndex() != 0 { // or else it may be sent again
				n.asked = append(n.asked[:i:i], n.asked[i+1:]...)
			}
			break
		}
	}
	if r == nil || a.GetIndex() == 0 {
		n.w.probes.meetIf(windowFull, a.GetReason() == dlmv1.Reason_REASON_WINDOW_FULL)
		return
	}
	// The lease, as the comment of Answer says it: from any answer.
	if a.GetSessionDeadline() > a.GetStamp() {
		left := time.Duration(float64(a.GetSessionDeadline()-a.GetStamp()) / (1 + float64(n.drift)/1e6))
		n.until = max(n.until, r.first+left)
	}
	switch a.GetReason() {
	case dlmv1.Reason_REASON_OK:
		n.took(r.message, a)
	case dlmv1.Reason_REASON_NO_SESSION, dlmv1.Reason_REASON_SESSION_ENDED, dlmv1.Reason_REASON_SESSION_EXPIRED, dlmv1.Reason_REASON_SESSION_REVOKED:
		n.forget()
	}
}

func (n *naive) took(r *dlmv1.Request, a *dlmv1.Answer) {
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_Open:
		n.session, n.instance, n.ttl = a.GetSession(), a.GetInstance(), time.Duration(a.GetTtlNanos())
		n.w.count("naive session")
	case *dlmv1.Request_Acquire:
		if op.Acquire.GetLock() != n.lock {
			n.mine = a.GetToken()
			return
		}
		n.token = a.GetToken()
		n.w.count("naive grant")
		n.w.leases.Add(&check.Claim{Client: n.id, Naive: n.holds, Session: n.session, Instance: n.instance, Lock: n.lock, Token: n.token})
	}
}
