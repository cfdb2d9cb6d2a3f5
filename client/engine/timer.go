package engine

import "time"

// expirer owns timers. Its expire method is called with a due timer, which is no longer armed.
type expirer interface {
	expire(e *Engine, now time.Duration, t *timer)
}

// timer is a field of its owner, so arming it allocates nothing. Arming it again reschedules it.
type timer struct {
	pos   int // 1 + its index in the heap, or 0 if it is not armed
	owner expirer
}

func (t *timer) armed() bool { return t.pos > 0 }

// timers is a min-heap of the armed timers. Timers with equal times fire in the order of arming,
// which keeps the engine deterministic.
type timers struct {
	heap  []alarm
	order uint64
}

// alarm is a heap entry. It holds the sort keys itself, because following a pointer for each
// comparison would dominate the cost of the heap.
type alarm struct {
	at    time.Duration
	order uint64
	timer *timer
}

func (ts *timers) arm(t *timer, owner expirer, at time.Duration) {
	ts.order++
	t.owner = owner
	if t.pos == 0 {
		ts.heap = append(ts.heap, alarm{})
		t.pos = len(ts.heap)
	}
	ts.fix(t.pos-1, alarm{at, ts.order, t})
}

// hasten moves a timer to an earlier time. It does nothing if the timer is due by then, or is not armed.
func (ts *timers) hasten(t *timer, at time.Duration) {
	if t.armed() && at < ts.heap[t.pos-1].at {
		ts.arm(t, t.owner, at)
	}
}

func (ts *timers) disarm(t *timer) {
	if t.pos == 0 {
		return
	}
	i, last := t.pos-1, len(ts.heap)-1
	moved := ts.heap[last]
	ts.heap[last] = alarm{}
	ts.heap = ts.heap[:last]
	t.pos = 0
	if i < last {
		ts.fix(i, moved)
	}
}

func (ts *timers) next() (time.Duration, bool) {
	if len(ts.heap) == 0 {
		return 0, false
	}
	return ts.heap[0].at, true
}

// due disarms and returns the first timer if it is due, and otherwise returns nil.
func (ts *timers) due(now time.Duration) *timer {
	if len(ts.heap) == 0 || ts.heap[0].at > now {
		return nil
	}
	t := ts.heap[0].timer
	ts.disarm(t)
	return t
}

func (a alarm) before(b alarm) bool {
	return a.at < b.at || (a.at == b.at && a.order < b.order)
}

func (ts *timers) put(i int, a alarm) {
	ts.heap[i] = a
	a.timer.pos = i + 1
}

// fix inserts an alarm at the vacant index i, and sifts it up or down.
func (ts *timers) fix(i int, a alarm) {
	for i > 0 && a.before(ts.heap[(i-1)/2]) {
		ts.put(i, ts.heap[(i-1)/2])
		i = (i - 1) / 2
	}
	for {
		c := 2*i + 1
		if c+1 < len(ts.heap) && ts.heap[c+1].before(ts.heap[c]) {
			c++
		}
		if c >= len(ts.heap) || !ts.heap[c].before(a) {
			break
		}
		ts.put(i, ts.heap[c])
		i = c
	}
	ts.put(i, a)
}
