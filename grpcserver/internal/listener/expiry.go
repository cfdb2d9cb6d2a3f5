package listener

import (
	"crypto/x509"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"dlm/internal/certs"
)

// checkEvery is how often the certificates are checked when no client connects.
const checkEvery = time.Minute

// WatchExpiry warns once a day while a certificate is about to expire, until done is closed.
func (k *Certificates) WatchExpiry(log *slog.Logger, done <-chan struct{}) {
	if k == nil {
		return
	}
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	for told := (time.Time{}); ; {
		if now := time.Now(); now.Sub(told) >= 24*time.Hour {
			for _, c := range k.inUse() {
				if left, little := certs.Left(c.Certificate, now); little {
					log.Warn("a certificate expires soon, and new connections will then fail; replace its file, which is reloaded automatically",
						"of", c.of, "name", certs.NameOf(c.Certificate), "ends", c.NotAfter.UTC().Format(time.RFC3339), "days_left", int(left.Hours()/24))
					told = now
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

// inUse is a certificate and its role.
type inUse struct {
	*x509.Certificate
	of string
}

func (k *Certificates) inUse() []inUse {
	set := k.Now()
	all := []inUse{{set.Own.Leaf, "server"}}
	for _, a := range set.Authorities {
		all = append(all, inUse{a, "client_ca"})
	}
	return all
}

var descCertificate = prometheus.NewDesc("dlm_certificate_days_left", "Days until a certificate expires: server, or client_ca (the CA that expires first).", []string{"of"}, nil)

// Describe implements prometheus.Collector.
func (k *Certificates) Describe(out chan<- *prometheus.Desc) { out <- descCertificate }

// Collect implements prometheus.Collector.
func (k *Certificates) Collect(out chan<- prometheus.Metric) {
	if k == nil {
		return
	}
	least := map[string]float64{}
	for _, c := range k.inUse() {
		left, _ := certs.Left(c.Certificate, time.Now())
		if days, there := least[c.of]; !there || left.Hours()/24 < days {
			least[c.of] = left.Hours() / 24
		}
	}
	for of, days := range least {
		out <- prometheus.MustNewConstMetric(descCertificate, prometheus.GaugeValue, days, of)
	}
}
