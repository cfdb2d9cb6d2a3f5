package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
)

var poolGauges = []struct {
	desc  *prometheus.Desc
	value func(*dlmv1.PoolInfo) uint64
}{
	{poolDesc("dlm_pool_slots", "The pool's size, or the number of its named slots."), poolSlots},
	{poolDesc("dlm_pool_held_slots", "Slots that have a holder, including draining ones."), (*dlmv1.PoolInfo).GetTaken},
	{poolDesc("dlm_pool_disabled_slots", "Disabled slots below the pool's size."), disabledSlots},
	{poolDesc("dlm_pool_waiters", "Acquires that wait for the pool."), (*dlmv1.PoolInfo).GetWaiters},
	{poolDesc("dlm_pool_blocked", "1 if waiters need more slots than are in service, so that no release helps."), poolBlocked},
}

func poolDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help+" Only on the leader.", []string{"pool"}, nil)
}

// poolSlots returns how many slots a pool has. It leaves out the slot numbers of a named pool that have
// no slot (vacant ones), which would otherwise count as disabled forever.
func poolSlots(p *dlmv1.PoolInfo) uint64 {
	slots := p.GetSize()
	for _, r := range p.GetVacant() {
		slots -= r.GetCount()
	}
	return slots
}

func disabledSlots(p *dlmv1.PoolInfo) uint64 { return poolSlots(p) - p.GetInService() }

func poolBlocked(p *dlmv1.PoolInfo) uint64 {
	if p.Blocked() {
		return 1
	}
	return 0
}

// poolMetrics reports each pool. Only the leader does, so that a sum over the members is right.
type poolMetrics struct {
	withNode func(func(*replica.Node))
}

// Describe implements prometheus.Collector.
func (poolMetrics) Describe(out chan<- *prometheus.Desc) {
	for _, g := range poolGauges {
		out <- g.desc
	}
}

// Collect implements prometheus.Collector.
func (m poolMetrics) Collect(out chan<- prometheus.Metric) {
	var pools []*dlmv1.PoolInfo
	m.withNode(func(node *replica.Node) {
		if node.Leading() {
			pools = node.Core().Pools()
		}
	})
	for _, p := range pools {
		for _, g := range poolGauges {
			out <- prometheus.MustNewConstMetric(g.desc, prometheus.GaugeValue, float64(g.value(p)), p.GetPool())
		}
	}
}
