package metrics

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"dlm/core"
)

var tokenExpiryDesc = prometheus.NewDesc("dlm_access_token_expiry_timestamp_seconds",
	"When an access token that is not withdrawn expires, in Unix seconds.", []string{"who", "token"}, nil)

// AccessTokens is a prometheus.Collector for the expiry times of access tokens. The function returns the
// current ones.
type AccessTokens func() *core.AccessTokens

// Describe implements prometheus.Collector.
func (AccessTokens) Describe(to chan<- *prometheus.Desc) { to <- tokenExpiryDesc }

// Collect implements prometheus.Collector.
func (current AccessTokens) Collect(to chan<- prometheus.Metric) {
	for _, t := range current().Expiring() {
		who := strings.ToValidUTF8(t.Who, "\ufffd") // a quoted name may have any bytes
		to <- prometheus.MustNewConstMetric(tokenExpiryDesc, prometheus.GaugeValue, float64(t.Expires), who, t.ID)
	}
}
