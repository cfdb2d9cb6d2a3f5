package explain

import (
	"errors"

	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
)

// MissingKey reports whether a call has failed because the leader cannot verify the client's JWT yet, as
// when it lacks the issuer's signing key. detail is the leader's explanation.
func MissingKey(err error) (detail string, missing bool) {
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Reason == dlmv1.Reason_REASON_OVERLOADED {
		return rejectionText(refused), refused.Answer.GetLimit() != 0
	}
	for _, e := range serverErrorsOf(err) {
		if isUnverified(e) {
			return detailOf(e), true
		}
	}
	return "", false
}

// isUnverified recognizes the server's refusal of a connection whose JWT it cannot verify yet.
func isUnverified(err error) bool {
	for _, detail := range status.Convert(err).Details() {
		answer, _ := detail.(*dlmv1.Answer)
		if answer.GetReason() == dlmv1.Reason_REASON_UNAVAILABLE && answer.GetLimit() == 1 {
			return true
		}
	}
	return false
}
