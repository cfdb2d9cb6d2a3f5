package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/fleetvalue"
	"dlm/replica"
)

// maxFleets gives fleets as many series at most as pools have. Any client can create a fleet.
const maxFleets = 500

var (
	descPartitions = fleetDesc("dlm_fleet_partitions",
		"The fleet's n, or the slots in service of its pool. The label pool is empty without one.", "fleet", "pool")
	descUnowned   = fleetDesc("dlm_fleet_unowned_partitions", "Partitions that nobody holds.", "fleet")
	descUnhealthy = fleetDesc("dlm_fleet_unhealthy_partitions",
		"Partitions that are unowned, revoked, failing or hung, or whose worker is failing, unwell or silent.", "fleet")
	descSick = fleetDesc("dlm_fleet_sick",
		"1 if a partition is unhealthy, a worker is failing, unwell or silent, or a draining slot is hung.", "fleet")
	descWorkers = fleetDesc("dlm_fleet_workers", "The fleet's workers by state.", "fleet", "state")
	descOmitted = fleetDesc("dlm_fleets_omitted", "Fleets that have no series, because there are too many.")
)

func fleetDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help+" Only on the leader.", labels, nil)
}

// fleetMetrics reports the first fleets by name. Only the leader does, as with pools.
type fleetMetrics struct {
	withNode func(func(*replica.Node))
}

// Describe implements prometheus.Collector.
func (fleetMetrics) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{descPartitions, descUnowned, descUnhealthy, descSick, descWorkers, descOmitted} {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (m fleetMetrics) Collect(out chan<- prometheus.Metric) {
	var fleets []*dlmv1.Fleet
	leading, omitted := false, 0
	m.withNode(func(node *replica.Node) {
		if leading = node.Leading(); leading {
			fleets, omitted = node.Core().Fleets(maxFleets)
		}
	})
	if !leading {
		return
	}
	report := func(desc *prometheus.Desc, value uint64, labels ...string) {
		out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value), labels...)
	}
	report(descOmitted, uint64(omitted))
	for _, f := range fleets {
		pool := ""
		if f.Pool {
			pool = f.Name + fleetvalue.PartitionsSuffix
		}
		report(descPartitions, f.Partitions, f.Name, pool)
		report(descUnowned, f.Unowned, f.Name)
		report(descUnhealthy, f.Unhealthy, f.Name)
		sick := uint64(0)
		if f.Sick {
			sick = 1
		}
		report(descSick, sick, f.Name)
		for _, count := range f.WorkerCounts {
			report(descWorkers, count.Workers, f.Name, count.State.Word())
		}
	}
}
