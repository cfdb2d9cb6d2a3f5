package workload

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/netsim"
	"dlm/sim/internal/digest"
	"dlm/sim/internal/machine"
	"dlm/sim/internal/observe"
	"dlm/sim/internal/probe"
	"dlm/sim/spec"
)

// contendedLock is the lock that naive clients acquire, and revoke from each other.
const contendedLock = observe.NaiveLockPrefix + "0"

// naive is a client written only from the comments of the .proto files. It shares no code with the
// engine, sends no watermark, and ignores notices and lists of losses. It extends its lease from any
// answer, as those comments allow, and G2 must hold for it too. It exits when the faults end.
type naive struct {
	cluster *machine.Cluster
	probes  *probe.Tracker
	id      int
	rng     *netsim.RNG
	clock   machine.Clock
	up      bool
	busy    bool // it also locks a private name in a loop, so it rarely needs a keep-alive

	conn, dials uint64 // conn is 0 without a connection
	greeted     bool
	driftPPM    uint64

	key      []byte
	instance uint64
	ttl      time.Duration
	lastNew  time.Duration // when it last sent a new request
	naiveSession
}

// naiveSession is what a naive client forgets when its session ends.
type naiveSession struct {
	session, sequence uint64
	leaseEnd          time.Duration // on its own clock
	pending           []*naiveRequest
	token             uint64 // of contendedLock, or 0
	privateToken      uint64
}

type naiveRequest struct {
	*dlmv1.Request
	firstSent, lastSent time.Duration
}

func newNaive(cluster *machine.Cluster, id int, probes *probe.Tracker) *naive {
	rng := cluster.Stream(spec.StreamNaive, uint64(id))
	n := &naive{cluster: cluster, probes: probes, id: id, rng: rng, up: true, busy: rng.Chance(500_000)}
	n.clock = machine.NewClock(rng.Between(time.Hour, 1000*time.Hour), rng.Uint64()%cluster.Config.RateBound())
	return n
}

func (n *naive) now() time.Duration { return n.clock.Read(n.cluster.Now()) }

func (n *naive) tick() {
	c := n.cluster
	c.On.ClientRan.Publish(n.id)
	if c.Healed() {
		n.up = false
		c.On.ClientExited.Publish(n.id)
		c.Net.CloseClient(n.id, 0)
		return
	}
	n.expire()
	switch {
	case n.conn == 0:
		n.dials++
		n.conn, n.greeted = n.dials, false
		c.Net.Dial(n.id, n.conn, int(n.dials)%len(c.Servers))
	case n.greeted:
		n.work()
	}
	c.After(n.rng.Between(5*time.Millisecond, 150*time.Millisecond), n.tick)
}

func (n *naive) work() {
	for _, r := range n.pending {
		if n.now()-r.lastSent > time.Second {
			n.send(r)
		}
	}
	if n.session != 0 && n.now()-n.lastNew > n.ttl/3 {
		n.ask(&dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}})
	}
	switch {
	case len(n.pending) > 0:
	case n.session == 0:
		n.key = make([]byte, 16)
		_, _ = n.rng.Read(n.key)
		open := &dlmv1.Open{Key: n.key, TtlNanos: uint64(n.rng.Between(time.Second, 3*time.Second))}
		n.ask(&dlmv1.Request{Op: &dlmv1.Request_Open{Open: open}})
	default:
		n.useLocks()
	}
}

func (n *naive) useLocks() {
	private := observe.NaiveLockPrefix + "own-" + strconv.Itoa(n.id)
	switch {
	case n.rng.Chance(80_000):
		n.ask(&dlmv1.Request{Op: &dlmv1.Request_Revoke{Revoke: &dlmv1.Revoke{Lock: contendedLock}}})
	case n.token == 0 && n.rng.Chance(400_000):
		n.ask(acquireRequest(&dlmv1.Acquire{Lock: contendedLock}))
	case n.token != 0 && n.rng.Chance(30_000):
		n.ask(releaseRequest(contendedLock, n.token, 0))
		n.token = 0
	case !n.busy:
	case n.privateToken == 0:
		n.ask(acquireRequest(&dlmv1.Acquire{Lock: private}))
	default:
		n.ask(releaseRequest(private, n.privateToken, 0))
		n.privateToken = 0
	}
}

func (n *naive) ask(r *dlmv1.Request) {
	if r.GetOpen() == nil {
		n.sequence++
		if n.rng.Chance(1000) { // a client that uses timestamps as sequences jumps past any window
			n.sequence += 1 << 32
		}
		r.Session, r.Instance, r.Sequence = n.session, n.instance, n.sequence
	}
	n.lastNew = n.now()
	request := &naiveRequest{Request: r, firstSent: n.now()}
	n.pending = append(n.pending, request)
	n.send(request)
}

func (n *naive) send(r *naiveRequest) {
	r.lastSent = n.now()
	f := &dlmv1.ClientFrame{Requests: []*dlmv1.Request{r.Request}}
	n.cluster.HashEvent("naive client sends", uint64(n.id), 1, digest.ClientFrame(f))
	n.cluster.On.NaiveRequestSent.Publish(r.Request)
	if frame, ok := n.cluster.Encode(f); ok {
		n.cluster.Net.SendToServer(n.id, n.conn, frame)
	}
}

// expire forgets a session whose lease has ended.
func (n *naive) expire() {
	if n.session != 0 && n.now() >= n.leaseEnd {
		n.naiveSession = naiveSession{}
	}
}

// Disconnected implements machine.Endpoint.
func (n *naive) Disconnected(conn uint64) {
	if conn == n.conn {
		n.conn = 0
	}
}

// Receive implements machine.Endpoint.
func (n *naive) Receive(conn uint64, frame []byte) {
	if !n.up || conn != n.conn {
		return
	}
	n.cluster.On.ClientRan.Publish(n.id)
	var f dlmv1.ServerFrame
	if !n.cluster.Decode(frame, &f) {
		return
	}
	if f.GetHello() != nil {
		n.greeted, n.driftPPM = true, f.GetHello().GetDriftPpm()
		for _, r := range n.pending {
			n.send(r)
		}
	}
	for _, a := range f.GetAnswers() {
		n.cluster.On.NaiveAnswerReceived.Publish(a)
		n.expire()
		n.onAnswer(a)
	}
}

func (n *naive) onAnswer(a *dlmv1.Answer) {
	i := slices.IndexFunc(n.pending, func(r *naiveRequest) bool {
		opened := r.GetOpen() != nil && bytes.Equal(a.GetKey(), n.key)
		return opened || r.GetSession() == a.GetSession() && r.GetSequence() == a.GetSequence()
	})
	if i < 0 || a.GetIndex() == 0 { // a request that was not logged is sent again
		n.probes.HitIf(probe.WindowFull, a.GetReason() == dlmv1.Reason_REASON_WINDOW_FULL)
		return
	}
	r := n.pending[i]
	n.pending = slices.Delete(n.pending, i, i+1)
	if a.GetSessionDeadline() > a.GetStamp() {
		rho := 1 + float64(n.driftPPM)/1e6
		left := time.Duration(float64(a.GetSessionDeadline()-a.GetStamp()) / rho)
		n.leaseEnd = max(n.leaseEnd, r.firstSent+left)
	}
	switch a.GetReason() {
	case dlmv1.Reason_REASON_OK:
		n.onSuccess(r, a)
	case dlmv1.Reason_REASON_NO_SESSION, dlmv1.Reason_REASON_SESSION_ENDED,
		dlmv1.Reason_REASON_SESSION_EXPIRED, dlmv1.Reason_REASON_SESSION_REVOKED:
		n.naiveSession = naiveSession{}
	}
}

func (n *naive) onSuccess(r *naiveRequest, a *dlmv1.Answer) {
	switch {
	case r.GetOpen() != nil:
		n.session, n.instance, n.ttl = a.GetSession(), a.GetInstance(), time.Duration(a.GetTtlNanos())
		n.cluster.Count("naive session")
	case r.GetAcquire().GetLock() == contendedLock:
		n.claim(a.GetToken())
	case r.GetAcquire() != nil:
		n.privateToken = a.GetToken()
	}
}

func (n *naive) claim(token uint64) {
	session := n.session
	n.token = token
	n.cluster.Count("naive grant")
	n.cluster.On.NaiveClaimed.Publish(observe.NaiveClaim{
		Client: n.id, Session: session, Instance: n.instance, Lock: contendedLock, Token: token,
		Held: func() bool { return n.up && n.session == session && n.token == token && n.now() < n.leaseEnd },
	})
}
