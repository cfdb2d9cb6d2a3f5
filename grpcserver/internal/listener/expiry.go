package listener

import (
	"context"
	"crypto/x509"
	"log/slog"
	"maps"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"dlm/internal/certs"
)

// checkEvery is how often the certificates are checked when no client connects.
const checkEvery = time.Minute

// WatchExpiry warns once a day of each certificate that is about to expire, and logs an error as soon as
// one has expired. It runs until done is closed.
func (k *Certificates) WatchExpiry(log *slog.Logger, done <-chan struct{}) {
	if k == nil {
		return
	}
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	for told := map[string]time.Time{}; ; {
		now := time.Now()
		maps.DeleteFunc(told, func(_ string, at time.Time) bool { return now.Sub(at) >= 24*time.Hour })
		for _, g := range k.inUse(now) {
			for _, c := range g.certificates {
				left, little := certs.Left(c, now)
				level, text := slog.LevelWarn, "a certificate expires soon, and new connections will then fail"
				if left < 0 {
					level, text = slog.LevelError, "a certificate has expired, and new connections that depend on it fail"
				}
				if key := text + string(c.Raw); little && told[key].IsZero() {
					told[key] = now
					log.Log(context.Background(), level, text+"; replace its file, which is reloaded automatically",
						"of", g.of, "name", certs.NameOf(c), "ends", c.NotAfter.UTC().Format(time.RFC3339), "days_left", int(left.Hours()/24))
				}
			}
		}
		select {
		case <-tick.C:
		case <-done:
			return
		}
	}
}

// group is the certificates that have one role.
type group struct {
	of           string
	certificates []*x509.Certificate
}

func (k *Certificates) inUse(now time.Time) []group {
	set := k.Now()
	return []group{{"client_ca", set.Authorities}, {"server", set.Chain(now)}}
}

const ofHelp = "server (the first of its chain to expire), or client_ca (the first CA to expire)."

var (
	descDaysLeft = prometheus.NewDesc("dlm_certificate_days_left", "Days until a certificate expires: "+ofHelp, []string{"of"}, nil)
	descExpiry   = prometheus.NewDesc("dlm_certificate_expiry_timestamp_seconds", "Unix time at which a certificate expires: "+ofHelp, []string{"of"}, nil)
)

// Describe implements prometheus.Collector.
func (k *Certificates) Describe(out chan<- *prometheus.Desc) {
	out <- descDaysLeft
	out <- descExpiry
}

// Collect implements prometheus.Collector.
func (k *Certificates) Collect(out chan<- prometheus.Metric) {
	if k == nil {
		return
	}
	now := time.Now()
	for _, g := range k.inUse(now) {
		expiry := certs.Expiry(g.certificates)
		out <- prometheus.MustNewConstMetric(descDaysLeft, prometheus.GaugeValue, expiry.Sub(now).Hours()/24, g.of)
		out <- prometheus.MustNewConstMetric(descExpiry, prometheus.GaugeValue, float64(expiry.Unix()), g.of)
	}
}
