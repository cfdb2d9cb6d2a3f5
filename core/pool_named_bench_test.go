package core

import (
	"encoding/binary"
	"fmt"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// busyPool has 1,000 slots, all held, and a session for each holder and waiter. If it is named, they use
// 20 selectors.
type busyPool struct {
	*table
	acquires map[uint64]*dlmv1.Acquire // by session
	grants   []*dlmv1.Answer
	waiting  []uint64
}

func newBusyPool(b *testing.B, named bool, waiters int) *busyPool {
	p := &busyPool{table: newTable(b), acquires: map[uint64]*dlmv1.Acquire{}}
	define, slots := setSize("p", dlmv1.MaxPoolSlots), []string{}
	for n := range dlmv1.MaxPoolSlots {
		slots = append(slots, fmt.Sprintf("phone-%d model=m%d,serial=%08d", n, n%20, n))
	}
	if named {
		define = inventoryOf(slots...)
	}
	p.want(p.do(p.open(1), define), ok)
	for n := range dlmv1.MaxPoolSlots + waiters {
		key := binary.BigEndian.AppendUint64(make([]byte, 8), uint64(n+1))
		s := p.apply(&dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: key}}})[0]
		op := fromPool(0, 1)
		if named {
			op.Selector = fmt.Sprint("model=m", n%20)
		}
		p.inst[s.Session], p.acquires[s.Session] = s.Instance, op
		p.grants = append(p.grants, p.apply(p.req(s.Session, op))...)
		p.waiting = append(p.waiting, s.Session)
	}
	p.waiting = p.waiting[dlmv1.MaxPoolSlots:]
	p.wantWaiters(waiters)
	return p
}

func (p *busyPool) apply(requests ...*dlmv1.Request) []*dlmv1.Answer {
	p.index++
	return p.c.Apply(p.index, p.c.Now(), requests).Answers
}

func (p *busyPool) wantWaiters(n int) {
	if p.c.waiting != n {
		p.t.Fatalf("got %d waiters, want %d", p.c.waiting, n)
	}
}

// One operation is a release, the grant that follows, and the former holder's return to the queue.
func BenchmarkPoolRelease(b *testing.B) {
	for _, named := range []bool{false, true} {
		b.Run(fmt.Sprint("named=", named), func(b *testing.B) {
			p := newBusyPool(b, named, 10_000)
			for i := 0; b.Loop(); i = (i + 7) % len(p.grants) {
				g := p.grants[i]
				release := p.req(g.Session, &dlmv1.Release{Lock: "p", Token: g.Token})
				p.grants[i] = p.apply(release, p.req(g.Session, p.acquires[g.Session]))[0]
			}
			p.wantWaiters(10_000)
		})
	}
}

func BenchmarkNamedPoolCancelAll(b *testing.B) {
	for _, waiters := range []int{2_500, 5_000, 10_000} {
		b.Run(fmt.Sprint("waiters=", waiters), func(b *testing.B) {
			for range b.N {
				b.StopTimer()
				p := newBusyPool(b, true, waiters)
				b.StartTimer()
				for _, s := range p.waiting {
					p.apply(p.req(s, &dlmv1.Cancel{Sequence: 1}))
				}
				p.wantWaiters(0)
			}
		})
	}
}
