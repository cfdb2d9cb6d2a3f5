package route

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

const sec = time.Second

// behavior is what an address does with a new connection.
type behavior int

const (
	works   behavior = iota // the leader greets; a follower stands by or forwards
	accepts                 // and says nothing: a busy or frozen server, or a proxy
	drops
	refuses
)

type event int

const (
	silence event = iota // a request on the link gets no answer
	reset                // the link ends
	start                // the client is new
)

// situation is a client of the leader a and the followers b and c, and what happens to it at time 0.
type situation struct {
	listed     string // default: "a b c"
	single     bool   // a is the only server
	noStandby  bool   // the followers are down until time 0
	crowded    bool
	unanswered bool // the link has carried only its hello
	calling    bool
	deadline   time.Duration // 0 without a session
	lease      time.Duration // its end, where that matters
	slowest    time.Duration // of the recent answers
	event      event
	a, b, c    behavior // from time 0 on
	lb         behavior // likewise. If only this load balancer is listed, no other address can be reached
}

// The dials of the first 20 s, or up to the next link, for the lowest and the highest random numbers.
// Times are in seconds, and a question mark means a probe.
func TestDialTimes(t *testing.T) {
	for _, row := range []struct {
		name             string
		situation        situation
		earliest, latest string
	}{
		{
			"idle, the leader is busy",
			situation{deadline: 20 * sec, a: accepts, b: accepts, c: accepts},
			"a? 5.25, b 12.62, c 16.31, a? 18.31", "a? 6.25, b 14.84, c 18.07",
		},
		{
			"idle, the path is cut",
			situation{deadline: 6 * sec, a: drops},
			"a? 4.04, b 4.29", "a? 4.79, b 5.30",
		},
		{
			"idle, a proxy hides the cut",
			situation{deadline: 6 * sec, a: accepts},
			"a? 4.04, b 5.30", "a? 4.79, b 5.30",
		},
		{
			"idle, a proxy hides two cuts",
			situation{deadline: 6 * sec, a: accepts, b: accepts},
			"a? 4.04, b 5.30, c 5.40", "a? 4.79, b 5.30, c 5.42",
		},
		{
			"idle, no time to spare",
			situation{deadline: sec, a: accepts, b: accepts},
			"a? 0.29, b 0.39, c 0.49", "a? 0.30, b 0.42, c 0.55",
		},
		{
			"idle, only the link is broken",
			situation{deadline: 6 * sec},
			"a? 4.04", "a? 4.79",
		},
		{
			"idle, a new link is silent",
			situation{deadline: 6 * sec, unanswered: true, a: accepts},
			"a? 5.30, b 5.40", "c 5.30",
		},
		{
			"idle, the leader has died",
			situation{deadline: 6 * sec, event: reset, a: refuses},
			"a? 3.98, b 4.24", "a? 4.77, b 5.30",
		},
		{
			"idle, no standby, the leader has died",
			situation{deadline: 6 * sec, noStandby: true, event: reset, a: refuses},
			"b? 0.00, c? 0.00, a? 3.98, b 4.24", "b? 1.75, c? 1.75, a? 4.77, b 5.30",
		},
		{
			"idle, a single server",
			situation{deadline: 20 * sec, listed: "a", single: true},
			"a 5.06", "a 7.00",
		},
		{
			"idle, a single server, no time to spare",
			situation{deadline: sec, listed: "a", single: true},
			"a 0.50", "a 0.55",
		},
		{
			"a call, the path is cut",
			situation{calling: true, a: drops},
			"a? 1.00, b 1.10", "a? 1.00, b 1.12",
		},
		{
			"a call, a proxy hides the cut",
			situation{calling: true, a: accepts},
			"a? 1.00, b 2.00", "a? 1.00, b 2.25",
		},
		{
			"a call, a crowded leader is busy",
			situation{calling: true, crowded: true, a: accepts},
			"a? 1.00, b 9.00", "a? 1.00, b 11.00",
		},
		{
			"the same with a lease to save",
			situation{calling: true, crowded: true, deadline: 3 * sec, a: accepts},
			"a? 1.00, b 2.30", "a? 1.00, b 2.30",
		},
		{
			"a call, everything is busy",
			situation{calling: true, a: accepts, b: accepts, c: accepts},
			"a? 1.00, b 2.00, c 10.00", "a? 1.00, b 2.25, c 12.25",
		},
		{
			"a call, the link is reset",
			situation{calling: true, event: reset},
			"a? 0.00", "a? 0.02",
		},
		{
			"a call, a slow leader has died",
			situation{calling: true, event: reset, slowest: 6 * sec, a: refuses},
			"a? 0.00, b 8.00", "a? 0.02, b 8.00",
		},
		{
			"a call, no standby, the path is cut",
			situation{calling: true, noStandby: true, a: drops},
			"b 0.25", "b 0.30",
		},
		{
			"a new client, a follower is frozen",
			situation{calling: true, event: start, listed: "b c", c: accepts},
			"b? 0.00, c? 0.00, b 1.00", "c? 0.00, b? 0.00, b 1.25",
		},
		{
			"a new client, the leader's path is cut",
			situation{calling: true, event: start, a: drops},
			"a? 0.00, b? 0.00, c? 0.00, b 0.20", "c? 0.00, a? 0.00, b? 0.00, c 0.20",
		},
		{
			"a new client, all are busy",
			situation{calling: true, event: start, a: accepts, b: accepts, c: accepts},
			"a? 0.00, b? 0.00, c? 0.00, a 8.00", "c? 0.00, a? 0.00, b? 0.00, c 10.00",
		},
	} {
		earliest, latest := dialsIn(row.situation, 0), dialsIn(row.situation, math.MaxUint64)
		if earliest != row.earliest || latest != row.latest {
			t.Errorf("%s:\n got %q, %q\nwant %q, %q", row.name, earliest, latest, row.earliest, row.latest)
		}
	}
}

// A load balancer that keeps choosing a frozen member gets several attempts before the work stops, and
// again before the lease ends. Their number grows only with the logarithm of the time.
func TestBalancerAttempts(t *testing.T) {
	for _, deadline := range []time.Duration{2 * sec, 3 * sec, 5 * sec, 10 * sec} {
		for _, random := range []uint64{0, math.MaxUint64} {
			s := situation{deadline: deadline, lease: 2 * deadline, listed: "lb", lb: accepts}
			dials := dialsIn(s, random)
			inTime := countDials(dials, "lb", s.deadline)
			late := countDials(dials, "lb", s.lease) - inTime
			if min(inTime, late) < 3 || max(inTime, late) > 7 {
				t.Errorf("deadline %v: %d attempts before it and %d after it, want 3 to 7 of each: %s", deadline, inTime, late, dials)
			}
		}
	}
}

// countDials counts those of an address before a time, in a result of dialsIn.
func countDials(dials, address string, before time.Duration) (n int) {
	for dial := range strings.SplitSeq(dials, ", ") {
		var at float64
		_, err := fmt.Sscanf(dial, address+" %f", &at)
		if err == nil && at < before.Seconds() {
			n++
		}
	}
	return n
}

type fixedRand uint64

func (r fixedRand) Uint64() uint64 { return uint64(r) }

// bench is a router's host and a network without delay.
type bench struct {
	situation
	r         *Router
	now, zero time.Duration // zero is 0 while everything works
	dials     []string
	links     int
}

func dialsIn(s situation, random uint64) string {
	names := strings.Fields(s.listed)
	if len(names) == 0 {
		names = []string{"a", "b", "c"}
	}
	b := &bench{situation: s, now: time.Hour}
	cfg := Config{Servers: len(names), Names: names, AttemptTimeout: 2 * sec, BackoffMin: 20 * time.Millisecond, BackoffMax: 2 * sec}
	b.r = New(cfg, fixedRand(random), b)
	if s.event != start {
		b.run(10*sec, func() bool { return false })
	}
	if s.event != start && !s.unanswered {
		b.r.Receive(b.now, b.r.Link(), &dlmv1.ServerFrame{})
		b.r.Worked()
	}
	b.zero, b.dials, b.links = b.now, nil, 0
	b.r.latency.slowest = max(b.r.latency.slowest, s.slowest)
	switch s.event {
	case silence:
		b.r.Sent(b.now)
	case reset:
		b.r.Disconnected(b.now, b.r.Link())
	}
	b.run(20*sec, func() bool { return b.links > 0 })
	return strings.Join(b.dials, ", ")
}

func (b *bench) run(d time.Duration, done func() bool) {
	for end := b.now + d; b.now < end && !done(); b.now = min(max(b.r.NextTimer(), b.now), end) {
		for _, dial := range b.r.Poll(b.now) {
			b.connect(dial)
		}
		b.r.Closes()
	}
}

func (b *bench) connect(d Dial) {
	mark := map[bool]string{true: "?"}[d.Probe]
	b.dials = append(b.dials, fmt.Sprintf("%s%s %.2f", d.Address, mark, (b.now-b.zero).Seconds()))
	does := map[string]behavior{"a": b.a, "b": b.b, "c": b.c, "lb": b.lb}[d.Address]
	if b.zero == 0 {
		does = works
	}
	if b.zero == 0 && b.noStandby && d.Address != "a" {
		does = refuses
	}
	if b.listed == "lb" && d.Address != "lb" {
		does = drops
	}
	switch does {
	case refuses:
		b.r.Disconnected(b.now, d.Conn)
	case accepts:
		b.r.Connected(b.now, d.Conn)
	case works:
		b.r.Connected(b.now, d.Conn)
		b.r.Receive(b.now, d.Conn, &dlmv1.ServerFrame{Hello: b.hello(d)})
	}
}

func (b *bench) hello(d Dial) *dlmv1.Hello {
	h := &dlmv1.Hello{ClusterId: []byte("one"), MemberId: 'a', Term: 1, Crowded: b.crowded}
	switch {
	case d.Probe && d.Address != "a":
		h.MemberId, h.Follower, h.Standby = uint64(d.Address[0]), true, true
	case !b.single:
		h.Members = []string{"a", "b", "c"}
	}
	return h
}

func (b *bench) Deadline() time.Duration {
	if b.deadline == 0 || b.zero == 0 {
		return b.now + 1000*time.Hour
	}
	return b.zero + b.deadline
}

func (b *bench) Needed() bool                              { return true }
func (b *bench) Calling() bool                             { return b.calling || b.zero == 0 }
func (b *bench) MayWait() bool                             { return b.deadline != 0 }
func (b *bench) Resumes() bool                             { return false }
func (b *bench) RenewalDeadline() time.Duration            { return Never }
func (b *bench) SendsLarge() bool                          { return false }
func (b *bench) LeaseDownTo(int64) time.Duration           { return b.zero + b.lease }
func (b *bench) Linked(time.Duration, Place, *dlmv1.Hello) { b.links++ }
func (b *bench) Unlinked(Place, error)                     {}
func (b *bench) Late(Place)                                {}
func (b *bench) Resumed(Place)                             {}
func (b *bench) Conflict(detail string) error              { panic(detail) }
