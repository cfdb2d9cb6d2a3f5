package metrics

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"dlm/core"
	"dlm/grpcserver/internal/eventlog"
)

const (
	// maxPrefixes bounds the number of series, and the time that it takes to match a name.
	maxPrefixes = 64
	// otherNames is the label of the locks that match no prefix.
	otherNames = "*"
)

// CheckPrefixes returns why prefixes cannot be used as Config.Prefixes, or nil.
func CheckPrefixes(prefixes []string) error {
	if len(prefixes) > maxPrefixes {
		return fmt.Errorf("at most %d are allowed, got %d", maxPrefixes, len(prefixes))
	}
	for i, p := range prefixes {
		switch {
		case p == "" || !utf8.ValidString(p):
			return fmt.Errorf("%q is not the start of a lock name", p)
		case strings.TrimSpace(p) != p:
			return fmt.Errorf("%q starts or ends with white space", p)
		case strings.HasSuffix(p, "*"):
			return fmt.Errorf("%q is a pattern; omit the *", p)
		case slices.Contains(prefixes[:i], p):
			return fmt.Errorf("%q is listed twice", p)
		}
	}
	return nil
}

// prefixes are the values of the Prometheus label "prefix": the configured prefixes of lock names,
// longest first, and then otherNames.
type prefixes []string

func newPrefixes(chosen []string) prefixes {
	longestFirst := func(a, b string) int { return len(b) - len(a) }
	return append(slices.SortedFunc(slices.Values(chosen), longestFirst), otherNames)
}

// match returns the index of the label under which a lock is counted.
func (p prefixes) match(lock string) int {
	last := len(p) - 1
	for i, prefix := range p[:last] {
		if strings.HasPrefix(lock, prefix) {
			return i
		}
	}
	return last
}

// prefixMetrics repeat the server's totals of waits, holds and losses for each prefix. Without
// prefixes they have no series, and cost nothing.
type prefixMetrics struct {
	prefixes         prefixes
	waits, holds     *prometheus.HistogramVec
	gaveUp, losses   *prometheus.CounterVec
	waitsOf, holdsOf []prometheus.Observer // by prefix, so that a release looks up no label
}

func newPrefixMetrics(p prefixes) *prefixMetrics {
	histograms := func(name, help string) *prometheus.HistogramVec {
		buckets := prometheus.ExponentialBuckets(0.001, 4, 14) // 1 ms to 19 h, for nightly jobs
		options := prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets}
		return prometheus.NewHistogramVec(options, []string{"prefix"})
	}
	m := &prefixMetrics{
		prefixes: p,
		waits:    histograms("dlm_prefix_wait_seconds", "dlm_wait_seconds by prefix."),
		holds:    histograms("dlm_prefix_hold_seconds", "dlm_hold_seconds by prefix."),
		gaveUp:   counters("dlm_prefix_waits_ended_total", "dlm_waits_ended_total by prefix.", "prefix", "reason"),
		losses:   counters("dlm_prefix_holds_lost_total", "dlm_holds_lost_total by prefix.", "prefix", "reason"),
	}
	if !m.enabled() {
		return m
	}
	for _, prefix := range p {
		m.waitsOf = append(m.waitsOf, m.waits.WithLabelValues(prefix))
		m.holdsOf = append(m.holdsOf, m.holds.WithLabelValues(prefix))
		createSeries(m.gaveUp, core.EventGaveUp, prefix)
		createSeries(m.losses, core.EventLost, prefix)
	}
	return m
}

func (m *prefixMetrics) enabled() bool { return len(m.prefixes) > 1 }

func (m *prefixMetrics) collectors() Collectors {
	return Collectors{m.waits, m.holds, m.gaveUp, m.losses}
}

// entry counts the events of a log entry.
func (m *prefixMetrics) entry(stamp uint64, events []core.Event) {
	if !m.enabled() {
		return
	}
	for i := range events {
		e := &events[i]
		switch e.Kind {
		case core.EventGranted:
			if e.Queued {
				m.waitsOf[m.prefixes.match(e.Lock)].Observe(between(e.Since, stamp))
			}
		case core.EventReleased:
			m.holdsOf[m.prefixes.match(e.Lock)].Observe(between(e.Since, stamp))
		case core.EventLost:
			at := m.prefixes.match(e.Lock)
			m.holdsOf[at].Observe(between(e.Since, stamp))
			m.losses.WithLabelValues(m.prefixes[at], eventlog.ReasonName(e.Reason)).Inc()
		case core.EventGaveUp:
			m.gaveUp.WithLabelValues(m.prefixes[m.prefixes.match(e.Lock)], eventlog.ReasonName(e.Reason)).Inc()
		}
	}
}
