//go:build !release0.3 && !release0.4 && !release0.5 && !release0.6 && !release0.7

package wholecluster

import "dlm/grpcserver"

func setAudiences(o *grpcserver.OIDC, audiences []string) {
	if len(audiences) == 1 {
		o.Audience = audiences[0]
		return
	}
	o.IssuerAudiences = map[string][]string{issuerName: audiences}
}
