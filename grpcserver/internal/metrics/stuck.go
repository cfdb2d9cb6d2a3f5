package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica"
)

var (
	descOldestHold = prefixDesc("dlm_oldest_hold_seconds", "Age of the oldest current hold. 0 except on the leader.")
	descOldestKept = prefixDesc("dlm_oldest_kept_seconds",
		"Age of the oldest hold that has ended, but is kept for its minimum hold time. 0 except on the leader.")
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
	withNode func(f func(*replica.Node))
	tries    *prometheus.CounterVec
	triesOf  []prometheus.Counter // by prefix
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
	}
	return m
}

// entry counts the failed tries in an entry that has just been applied. A try is an acquire that does
// not wait.
func (m *stuckMetrics) entry(node *replica.Node, requests []*dlmv1.Request, answers []*dlmv1.Answer) {
	if !node.Leading() {
		return
	}
	for _, a := range answers {
		if a.Reason != dlmv1.Reason_REASON_NOT_ACQUIRED || a.Stamp != node.Core().Now() {
			continue // an older stamp marks the answer to a duplicate
		}
		// A try is answered at once, so these answers are in the order of their requests.
		for len(requests) > 0 {
			r := requests[0]
			requests = requests[1:]
			if r.Session == a.Session && r.Sequence == a.Sequence {
				m.triesOf[m.prefixes.match(r.GetAcquire().GetLock())].Inc()
				break
			}
		}
	}
}

// Describe implements prometheus.Collector.
func (m *stuckMetrics) Describe(out chan<- *prometheus.Desc) {
	m.tries.Describe(out)
	out <- descOldestHold
	out <- descOldestKept
	out <- descOldestWait
	out <- descBlockingHold
}

// Collect implements prometheus.Collector.
func (m *stuckMetrics) Collect(out chan<- prometheus.Metric) {
	m.tries.Collect(out)
	oldest := m.ages.oldest()
	for i, prefix := range m.prefixes {
		var ages core.Ages
		m.withNode(func(node *replica.Node) {
			if node.Leading() { // a follower that is cut off would report holds that have ended
				ages = oldest[i]
			}
		})
		report := func(desc *prometheus.Desc, age uint64) {
			out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, between(0, age), prefix)
		}
		report(descOldestHold, ages.Hold)
		report(descOldestKept, ages.Kept)
		report(descOldestWait, ages.Wait)
		report(descBlockingHold, ages.Blocking)
	}
}
