// Package refusal encodes two details of an authentication error. WithExpiry says that the client's
// access token or JWT has expired. The "mark" of MarkUnused, which only a leader sets, also says that
// no session uses that token. A JWT whose audience or issuer address is no longer accepted counts as
// expired.
//
// The mark is a google.rpc.ErrorInfo among the details of the status Unauthenticated. It is not an
// Answer, which a gRPC client would take for the result of its request.
package refusal

import (
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"
)

const (
	domain        = "dlm"
	expired       = "EXPIRED"
	expiredUnused = "EXPIRED_UNUSED"
	clusterKey    = "cluster"
)

// WithExpiry adds a detail which says that a new token would be accepted. Any member may add it. Unlike
// the mark, it does not tell the client that its session has ended.
func WithExpiry(refused *status.Status) *status.Status {
	detailed, err := refused.WithDetails(&errdetails.ErrorInfo{Domain: domain, Reason: expired})
	if err != nil {
		return refused
	}
	return detailed
}

// IsExpiry reports whether an error has the detail of WithExpiry, or the mark.
func IsExpiry(err error) bool {
	for _, detail := range status.Convert(err).Details() {
		info, _ := detail.(*errdetails.ErrorInfo)
		if info.GetDomain() == domain && (info.GetReason() == expired || info.GetReason() == expiredUnused) {
			return true
		}
	}
	return false
}

// MarkUnused adds the mark to a gRPC status error. The cluster's ID is in hexadecimal.
func MarkUnused(refused error, cluster string) error {
	mark := &errdetails.ErrorInfo{Domain: domain, Reason: expiredUnused, Metadata: map[string]string{clusterKey: cluster}}
	marked, err := status.Convert(refused).WithDetails(mark)
	if err != nil {
		return refused
	}
	return marked.Err()
}

// Unused reports whether an error has the mark, and which cluster has set it.
func Unused(err error) (cluster string, marked bool) {
	for _, detail := range status.Convert(err).Details() {
		info, _ := detail.(*errdetails.ErrorInfo)
		if info.GetDomain() == domain && info.GetReason() == expiredUnused {
			return info.GetMetadata()[clusterKey], true
		}
	}
	return "", false
}
