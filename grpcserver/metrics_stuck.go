package grpcserver

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica"
)

// Age alone cannot tell a hung job from an elected leader: both hold their lock for days. The other
// clients differ. A leader's rivals wait in the queue, but each later run of a job tries the lock and
// gives up. So besides the ages, stuckMetrics reports how old a hold was when it made a try fail.

const (
	// minBlockingAge keeps ordinary contention out of the table of blocking holds.
	minBlockingAge = uint64(time.Second)
	// blockingMemory is how long a failed try counts. It spans two runs of a daily job, and lets an
	// alert end that one stray try of a leader's lock has raised.
	blockingMemory = uint64(25 * time.Hour)
	// maxBlocking bounds the table of each prefix.
	maxBlocking = 1024
)

var (
	descOldestHold   = prefixDesc("dlm_oldest_hold_seconds", "Age of the oldest current hold. 0 except on the leader.")
	descOldestWait   = prefixDesc("dlm_oldest_wait_seconds", "Age of the oldest current wait. 0 except on the leader.")
	descBlockingHold = prefixDesc("dlm_blocking_hold_seconds",
		"Greatest age at which a current hold without a hold limit made a try fail, "+
			"in the last 25 hours. 0 except on the leader.")
)

func prefixDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, []string{"prefix"}, nil)
}

// stuckMetrics show locks that are held or awaited for too long.
type stuckMetrics struct {
	prefixes prefixes
	// withNode calls f between two turns of the event loop, unless the server is not running.
	withNode func(f func(*replica.Node))
	tries    *prometheus.CounterVec
	triesOf  []prometheus.Counter // by prefix
	blocking []blockingHolds      // by prefix; guarded like the node
	ages     *ageScanner
}

func newStuckMetrics(p prefixes, withNode func(func(*replica.Node))) *stuckMetrics {
	m := &stuckMetrics{
		prefixes: p, withNode: withNode,
		ages:  &ageScanner{prefixes: p, withNode: withNode, latest: make([]core.Ages, len(p))},
		tries: counters("dlm_failed_tries_total", "Acquires that would not wait, and found the lock busy.", "prefix"),
	}
	for _, prefix := range p {
		m.triesOf = append(m.triesOf, m.tries.WithLabelValues(prefix))
		m.blocking = append(m.blocking, blockingHolds{})
	}
	return m
}

// entry notes the failed tries of an entry that has just been applied. Followers note the blocking
// holds too, so that an alert outlasts a failover.
func (m *stuckMetrics) entry(node *replica.Node, requests []*dlmv1.Request, answers []*dlmv1.Answer) {
	for _, a := range answers {
		if a.Reason != dlmv1.Reason_REASON_NOT_ACQUIRED || a.Stamp != node.Core().Now() {
			continue // an older stamp marks the answer to a duplicate
		}
		// A try is answered at once, so these answers are in the order of their requests.
		for len(requests) > 0 {
			r := requests[0]
			requests = requests[1:]
			if r.Session == a.Session && r.Sequence == a.Sequence {
				m.failedTry(node, r.GetAcquire())
				break
			}
		}
	}
}

func (m *stuckMetrics) failedTry(node *replica.Node, op *dlmv1.Acquire) {
	at := m.prefixes.match(op.GetLock())
	if node.Leading() {
		m.triesOf[at].Inc()
	}
	m.blocking[at].note(node.Core(), op.GetLock())
	for _, lock := range op.GetAlso() {
		m.blocking[m.prefixes.match(lock)].note(node.Core(), lock)
	}
}

// Describe implements prometheus.Collector.
func (m *stuckMetrics) Describe(out chan<- *prometheus.Desc) {
	m.tries.Describe(out)
	out <- descOldestHold
	out <- descOldestWait
	out <- descBlockingHold
}

// Collect implements prometheus.Collector.
func (m *stuckMetrics) Collect(out chan<- prometheus.Metric) {
	m.tries.Collect(out)
	oldest := m.ages.oldest()
	for i, prefix := range m.prefixes {
		var hold, wait, blocking uint64
		m.withNode(func(node *replica.Node) {
			m.blocking[i].prune(node.Core())
			if node.Leading() { // a follower that is cut off would report holds that have ended
				hold, wait, blocking = oldest[i].Hold, oldest[i].Wait, m.blocking[i].oldest()
			}
		})
		out <- prometheus.MustNewConstMetric(descOldestHold, prometheus.GaugeValue, between(0, hold), prefix)
		out <- prometheus.MustNewConstMetric(descOldestWait, prometheus.GaugeValue, between(0, wait), prefix)
		out <- prometheus.MustNewConstMetric(descBlockingHold, prometheus.GaugeValue, between(0, blocking), prefix)
	}
}

// blockingHolds are the holds that have made a try fail, by the name of their lock.
type blockingHolds map[string]blockingHold

type blockingHold struct {
	token      uint64
	stamp, age uint64 // at the latest failed try
}

// note records that a try of the lock has failed. It takes the newest hold, so a semaphore counts only
// while none of its permits change hands.
func (b blockingHolds) note(table *core.Core, lock string) {
	token, age := table.OpenEndedHold(lock)
	if age < minBlockingAge {
		return
	}
	_, known := b[lock]
	b[lock] = blockingHold{token: token, stamp: table.Now(), age: age}
	if known || len(b) <= maxBlocking {
		return
	}
	for other, h := range b { // drop the younger of this hold and an arbitrary other one
		if other == lock {
			continue
		}
		if h.age < age {
			lock = other
		}
		break
	}
	delete(b, lock)
}

// prune forgets the holds that have ended, and those that nobody has tried for long.
func (b blockingHolds) prune(table *core.Core) {
	for lock, h := range b {
		token, _ := table.OpenEndedHold(lock)
		if token != h.token || table.Now()-h.stamp > blockingMemory {
			delete(b, lock)
		}
	}
}

func (b blockingHolds) oldest() (age uint64) {
	for _, h := range b {
		age = max(age, h.age)
	}
	return age
}
