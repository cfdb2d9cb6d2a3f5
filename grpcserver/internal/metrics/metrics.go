// Package metrics keeps a server's Prometheus metrics. Counters and histograms are updated as things
// happen, and gauges are read from the node at each scrape. Holds and waits are measured in cluster
// time, which stands still while there is no leader.
package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica"
)

// Config describes the server that is measured.
type Config struct {
	Version string
	// Prefixes of lock names get series of their own.
	Prefixes []string
	// Stats returns the node's statistics, or false if the node is not running.
	Stats func() (replica.Stats, bool)
	// WithNode calls f between two iterations of the event loop, unless the node is not running.
	WithNode func(f func(*replica.Node))
}

// Server has the metrics of one server. It is safe for concurrent use.
type Server struct {
	prometheus.Collector
	totals   *totals
	byPrefix *prefixMetrics
	stuck    *stuckMetrics
}

// New returns metrics in which every counter already has its series.
func New(c Config) *Server {
	p := newPrefixes(c.Prefixes)
	s := &Server{
		totals:   newTotals(c.Version, c.Stats),
		byPrefix: newPrefixMetrics(p),
		stuck:    newStuckMetrics(p, c.WithNode),
	}
	s.Collector = Collectors{s.totals, s.byPrefix.collectors(), s.stuck, poolMetrics{c.WithNode}, fleetMetrics{c.WithNode}}
	return s
}

// CountEvents counts the events of an applied entry.
func (s *Server) CountEvents(stamp uint64, requests []*dlmv1.Request, events []core.Event) {
	s.totals.entry(stamp, requests, events)
	s.byPrefix.entry(stamp, events)
}

// CountFailedTries counts the acquires that found their lock busy and would not wait, in the entry that
// the node has just applied.
func (s *Server) CountFailedTries(node *replica.Node, requests []*dlmv1.Request, answers []*dlmv1.Answer) {
	s.stuck.entry(node, requests, answers)
}

// CountDiskTransfer counts a transfer of leadership that this server's disk has caused.
func (s *Server) CountDiskTransfer(reason string) { s.totals.diskMoves.WithLabelValues(reason).Inc() }

// ObserveSync records a write to the log.
func (s *Server) ObserveSync(took time.Duration) { s.totals.syncs.Observe(took.Seconds()) }

// RecordBackup records that a backup has just succeeded.
func (s *Server) RecordBackup() { s.totals.lastBackup.WithLabelValues().SetToCurrentTime() }

// SetRecovery records how long the server took to begin serving.
func (s *Server) SetRecovery(took time.Duration) { s.totals.recovery.Store(int64(took)) }

// Collectors are several collectors as one.
type Collectors []prometheus.Collector

// Describe implements prometheus.Collector.
func (all Collectors) Describe(out chan<- *prometheus.Desc) {
	for _, c := range all {
		c.Describe(out)
	}
}

// Collect implements prometheus.Collector.
func (all Collectors) Collect(out chan<- prometheus.Metric) {
	for _, c := range all {
		c.Collect(out)
	}
}
