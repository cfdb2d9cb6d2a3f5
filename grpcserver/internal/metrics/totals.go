package metrics

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/grpcserver/internal/eventlog"
	"dlm/replica"
)

// totals are the metrics of the whole server.
type totals struct {
	version  string
	stats    func() (replica.Stats, bool)
	recovery atomic.Int64 // nanoseconds until the server began to serve; 0 before that

	grants   *prometheus.CounterVec // by mode
	losses   *prometheus.CounterVec // by reason
	gaveUp   *prometheus.CounterVec // by reason
	sessions *prometheus.CounterVec // ended, by reason
	holds    prometheus.Histogram
	waits    prometheus.Histogram
	batches  prometheus.Histogram
	syncs    prometheus.Histogram

	diskMoves  *prometheus.CounterVec // by reason
	lastBackup *prometheus.GaugeVec   // without labels, so that it has no series until it is set

	// The counters of the modes, so that a grant looks up no label.
	exclusive, shared prometheus.Counter

	gauges []gauge
}

// gauge is a metric that is computed from the node's statistics.
type gauge struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	of   func(replica.Stats) float64
}

func newTotals(version string, stats func() (replica.Stats, bool)) *totals {
	seconds := prometheus.ExponentialBuckets(0.001, 4, 12) // 1 ms to 70 min
	m := &totals{
		version: version, stats: stats,
		grants:   counters("dlm_grants_total", "Locks granted, by mode.", "mode"),
		losses:   counters("dlm_holds_lost_total", "Holds that expired, were revoked, or were given up by their holder, by reason.", "reason"),
		gaveUp:   counters("dlm_waits_ended_total", "Acquires that left their queue without a grant, by reason.", "reason"),
		sessions: counters("dlm_sessions_ended_total", "Sessions that ended, by reason.", "reason"),
		holds:    histogram("dlm_hold_seconds", "How long locks were held.", seconds),
		waits:    histogram("dlm_wait_seconds", "Time that granted acquires spent in the lock's queue. Immediate grants are not counted.", seconds),
		batches:  histogram("dlm_batch_requests", "Requests per log entry. Each entry costs one sync.", prometheus.ExponentialBuckets(1, 4, 8)),
		syncs:    histogram("dlm_log_write_seconds", "Time to write and sync one log entry.", prometheus.ExponentialBuckets(0.00005, 2, 16)),
	}
	m.exclusive, m.shared = m.grants.WithLabelValues("exclusive"), m.grants.WithLabelValues("shared")
	createSeries(m.sessions, core.EventEnded)
	createSeries(m.losses, core.EventLost)
	createSeries(m.gaveUp, core.EventGaveUp)
	m.diskMoves = counters("dlm_disk_transfers_total", "Leadership transfers that this server began because of its disk, by reason.", "reason")
	for _, reason := range []string{"stalled", "full", "slow"} {
		m.diskMoves.WithLabelValues(reason)
	}
	m.lastBackup = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "dlm_last_backup_timestamp_seconds",
		Help: "Unix time of this server's last successful backup. Absent if there was none since it started.",
	}, nil)
	m.addGauges()
	return m
}

func counters(name, help string, labels ...string) *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
}

// createSeries starts a series at 0 for every reason of an event. Prometheus sees no increase in a
// series that first appears with the value 1. labels are the values of the counter's other labels, which
// precede the reason.
func createSeries(counter *prometheus.CounterVec, kind core.EventKind, labels ...string) {
	for _, reason := range kind.Reasons() {
		counter.WithLabelValues(append(labels, eventlog.ReasonName(reason))...)
	}
}

func histogram(name, help string, buckets []float64) prometheus.Histogram {
	return prometheus.NewHistogram(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets})
}

func (m *totals) addGauges() {
	add := func(name, help string, kind prometheus.ValueType, of func(replica.Stats) float64) {
		m.gauges = append(m.gauges, gauge{prometheus.NewDesc(name, help, nil, nil), kind, of})
	}
	table := func(name, help string, of func(*dlmv1.Status) uint64) {
		add(name, help, prometheus.GaugeValue, func(s replica.Stats) float64 { return float64(of(s.Table)) })
	}
	table("dlm_sessions", "Open sessions.", (*dlmv1.Status).GetSessions)
	table("dlm_locks", "Locks that are held, waited for or in lock-delay.", (*dlmv1.Status).GetLocks)
	table("dlm_waiters", "Acquires waiting in lock queues.", (*dlmv1.Status).GetWaiters)
	table("dlm_files", "Files.", (*dlmv1.Status).GetFiles)
	table("dlm_last_token", "The most recently granted fencing token.", (*dlmv1.Status).GetLastToken)
	yes := func(name, help string, of func(replica.Stats) bool) {
		add(name, help, prometheus.GaugeValue, func(s replica.Stats) float64 {
			if of(s) {
				return 1
			}
			return 0
		})
	}
	yes("dlm_leading", "1 while this server serves as the leader.", func(s replica.Stats) bool { return s.Leading })
	yes("dlm_leader_known", "1 while this server knows the leader.", func(s replica.Stats) bool { return s.Leader })
	yes("dlm_caught_up", "1 while this server leads, or its leader considers it healthy.", func(s replica.Stats) bool { return s.CaughtUp })
	add("dlm_term", "This server's Raft term. Each election raises it.", prometheus.GaugeValue,
		func(s replica.Stats) float64 { return float64(s.Term) })
	add("dlm_log_lag", "Log entries that the leader recently reported and this server has not applied.", prometheus.GaugeValue,
		func(s replica.Stats) float64 { return float64(s.Lag) })
	add("dlm_members", "Cluster members known to this server.", prometheus.GaugeValue, func(s replica.Stats) float64 { return float64(s.Members) })
	add("dlm_members_voting", "Voting members known to this server.", prometheus.GaugeValue, func(s replica.Stats) float64 { return float64(s.Voters) })
	add("dlm_members_silent", "Members that are unreachable or have not caught up. 0 except on the leader.", prometheus.GaugeValue,
		func(s replica.Stats) float64 { return float64(s.Silent) })
	add("dlm_commit_stalled_seconds", "How long the leader has been unable to commit. 0 below 5 s, and on other members.",
		prometheus.GaugeValue, func(s replica.Stats) float64 { return s.Stalled.Seconds() })
	add("dlm_members_disputed", "Members whose lock tables have diverged while no majority agrees on one. 0 except on the leader.", prometheus.GaugeValue,
		func(s replica.Stats) float64 { return float64(s.Disputed) })
	add("dlm_connections", "Open streams and unary calls in flight.", prometheus.GaugeValue,
		func(s replica.Stats) float64 { return float64(s.Connections) })
	add("dlm_pending_requests", "Requests and reads in progress, excluding acquires that wait in lock queues.", prometheus.GaugeValue,
		func(s replica.Stats) float64 { return float64(s.Pending) })
	add("dlm_unwritten_file_bytes", "Appended bytes that are in the log and not yet in their files.", prometheus.GaugeValue,
		func(s replica.Stats) float64 { return float64(s.UnwrittenBytes) })
	add("dlm_disk_free_bytes", "Free bytes on the data directory's file system, measured every few seconds.", prometheus.GaugeValue,
		func(s replica.Stats) float64 { return float64(s.Disk.Free) })
	add("dlm_disk_level", "Disk pressure: 0 none; 1 appends are refused; 2 new sessions and acquires are also refused; 3 all requests are refused.", prometheus.GaugeValue,
		func(s replica.Stats) float64 { return float64(s.Disk.Level) })
	add("dlm_disk_sync_seconds", "Time that a write to the log takes now: the median of the latest, or a long one, even while it is pending. 0 if unknown.", prometheus.GaugeValue,
		func(s replica.Stats) float64 { return s.Disk.Sync.Seconds() })
	add("dlm_log_index", "Index of the last applied log entry.", prometheus.GaugeValue,
		func(s replica.Stats) float64 { return float64(s.Applied) })
	add("dlm_snapshot_index", "Index of the last log entry in the latest snapshot.", prometheus.GaugeValue,
		func(s replica.Stats) float64 { return float64(s.SnapshotIndex) })
	add("dlm_snapshots_total", "Snapshots saved since the server started.", prometheus.CounterValue,
		func(s replica.Stats) float64 { return float64(s.Snapshots) })
	add("dlm_quota_refusals_total", "Requests and reads refused by a client's quota of requests. dlm_answers_total counts them as overloaded.", prometheus.CounterValue,
		func(s replica.Stats) float64 { return float64(s.QuotaRefusals) })
	add("dlm_token_refusals_total",
		"Requests and reads refused because a JWT is not accepted for new work. dlm_answers_total counts them as overloaded.",
		prometheus.CounterValue, func(s replica.Stats) float64 { return float64(s.TokenRefusals) })
	add("dlm_file_blocks_repaired_total", "Corrupt file blocks that were replaced with another member's copy.", prometheus.CounterValue,
		func(s replica.Stats) float64 { return float64(s.RepairedBlocks) })
	add("dlm_file_repairs_failed_total", "Times that corrupt file blocks were found and no member supplied an intact copy.", prometheus.CounterValue,
		func(s replica.Stats) float64 { return float64(s.FailedRepairs) })
	add("dlm_snapshot_seconds", "How long the last snapshot took to become durable.", prometheus.GaugeValue,
		func(s replica.Stats) float64 { return s.SnapshotTook.Seconds() })
}

var (
	descAnswers  = prometheus.NewDesc("dlm_answers_total", "Responses to requests and reads, including duplicates, by reason: ok, or the reason for the refusal.", []string{"reason"}, nil)
	descRecovery = prometheus.NewDesc("dlm_recovery_seconds", "Time from the start of recovery until the server began to serve.", nil, nil)
	descBuild    = prometheus.NewDesc("dlm_build_info", "Always 1; the version is in the label.", []string{"version"}, nil)
)

// kept returns the metrics that hold their own values, unlike those that are read from the node.
func (m *totals) kept() []prometheus.Collector {
	return []prometheus.Collector{m.grants, m.losses, m.gaveUp, m.sessions, m.holds, m.waits, m.batches, m.syncs, m.diskMoves, m.lastBackup}
}

// Describe implements prometheus.Collector.
func (m *totals) Describe(out chan<- *prometheus.Desc) {
	for _, c := range m.kept() {
		c.Describe(out)
	}
	for _, g := range m.gauges {
		out <- g.desc
	}
	out <- descAnswers
	out <- descRecovery
	out <- descBuild
}

// Collect implements prometheus.Collector. It waits for the node goroutine. After that goroutine has
// ended, it omits the metrics that come from the node.
func (m *totals) Collect(out chan<- prometheus.Metric) {
	for _, c := range m.kept() {
		c.Collect(out)
	}
	out <- prometheus.MustNewConstMetric(descBuild, prometheus.GaugeValue, 1, m.version)
	if took := m.recovery.Load(); took > 0 {
		out <- prometheus.MustNewConstMetric(descRecovery, prometheus.GaugeValue, time.Duration(took).Seconds())
	}
	s, ok := m.stats()
	if !ok {
		return
	}
	for _, g := range m.gauges {
		out <- prometheus.MustNewConstMetric(g.desc, g.kind, g.of(s))
	}
	for reason, n := range s.Answers {
		if _, known := dlmv1.Reason_name[int32(reason)]; known {
			out <- prometheus.MustNewConstMetric(descAnswers, prometheus.CounterValue, float64(n), eventlog.ReasonName(dlmv1.Reason(reason)))
		}
	}
}

// entry updates the metrics with the events of an applied log entry.
func (m *totals) entry(stamp uint64, requests []*dlmv1.Request, events []core.Event) {
	m.batches.Observe(float64(len(requests)))
	for i := range events {
		e := &events[i]
		switch e.Kind {
		case core.EventGranted:
			if e.Shared {
				m.shared.Inc()
			} else {
				m.exclusive.Inc()
			}
			if e.Queued {
				m.waits.Observe(between(e.Since, stamp))
			}
		case core.EventReleased:
			m.holds.Observe(between(e.Since, stamp))
		case core.EventLost:
			m.holds.Observe(between(e.Since, stamp))
			m.losses.WithLabelValues(eventlog.ReasonName(e.Reason)).Inc()
		case core.EventGaveUp:
			m.gaveUp.WithLabelValues(eventlog.ReasonName(e.Reason)).Inc()
		case core.EventEnded:
			m.sessions.WithLabelValues(eventlog.ReasonName(e.Reason)).Inc()
		}
	}
}

// between is the time between two stamps in seconds.
func between(from, to uint64) float64 {
	if to < from {
		return 0
	}
	return time.Duration(to - from).Seconds()
}
