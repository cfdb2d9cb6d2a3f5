package wholecluster

import "dlm/grpcserver"

func setAudiences(o *grpcserver.OIDC, audiences []string) {
	if len(audiences) == 1 {
		o.Audience = audiences[0]
		return
	}
	o.IssuerAudiences = map[string][]string{issuerName: audiences}
}
