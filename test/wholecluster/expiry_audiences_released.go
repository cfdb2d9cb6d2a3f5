//go:build release0.7

package wholecluster

import "dlm/grpcserver"

// setAudiences sets the first, because this release accepts only one.
func setAudiences(o *grpcserver.OIDC, audiences []string) { o.Audience = audiences[0] }
