package grpcserver

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/protoadapt"

	dlmv1 "dlm/api/dlm/v1"
)

// codeOf maps each reason to the status code of a unary call. The codes follow gRPC's guidelines: only
// Unavailable may be retried unchanged, Aborted calls for a retry at a higher level, and a retry does
// not cure FailedPrecondition.
var codeOf = map[dlmv1.Reason]codes.Code{
	dlmv1.Reason_REASON_OK:              codes.OK,
	dlmv1.Reason_REASON_INVALID:         codes.InvalidArgument,
	dlmv1.Reason_REASON_NOT_LEADER:      codes.Unavailable,
	dlmv1.Reason_REASON_OVERLOADED:      codes.ResourceExhausted,
	dlmv1.Reason_REASON_UNAVAILABLE:     codes.Unavailable,
	dlmv1.Reason_REASON_WINDOW_FULL:     codes.ResourceExhausted,
	dlmv1.Reason_REASON_TOO_OLD:         codes.OutOfRange,
	dlmv1.Reason_REASON_SEQUENCE_REUSED: codes.InvalidArgument,
	dlmv1.Reason_REASON_NO_SESSION:      codes.NotFound,
	dlmv1.Reason_REASON_SESSION_ENDED:   codes.NotFound,
	dlmv1.Reason_REASON_SESSION_EXPIRED: codes.FailedPrecondition,
	dlmv1.Reason_REASON_SESSION_CLOSED:  codes.FailedPrecondition,
	dlmv1.Reason_REASON_SESSION_REVOKED: codes.FailedPrecondition,
	dlmv1.Reason_REASON_INSTANCE_FENCED: codes.FailedPrecondition,
	dlmv1.Reason_REASON_NOT_ACQUIRED:    codes.Aborted,
	dlmv1.Reason_REASON_WAIT_TIMEOUT:    codes.DeadlineExceeded,
	dlmv1.Reason_REASON_CANCELLED:       codes.Canceled,
	dlmv1.Reason_REASON_ALREADY_HELD:    codes.AlreadyExists,
	dlmv1.Reason_REASON_ALREADY_WAITING: codes.AlreadyExists,
	dlmv1.Reason_REASON_STALE_TOKEN:     codes.FailedPrecondition,
	dlmv1.Reason_REASON_LOCK_REVOKED:    codes.FailedPrecondition,
	dlmv1.Reason_REASON_HOLD_LIMIT:      codes.FailedPrecondition,
	dlmv1.Reason_REASON_NOT_EXCLUSIVE:   codes.FailedPrecondition,
	dlmv1.Reason_REASON_WRONG_LOCK:      codes.FailedPrecondition,
	dlmv1.Reason_REASON_NOT_FOUND:       codes.NotFound,
	dlmv1.Reason_REASON_LIMIT:           codes.ResourceExhausted,
	dlmv1.Reason_REASON_DAMAGED:         codes.DataLoss,
	dlmv1.Reason_REASON_DISK_FULL:       codes.ResourceExhausted,
	dlmv1.Reason_REASON_UNSUPPORTED:     codes.Unimplemented,
	dlmv1.Reason_REASON_OTHER_PERMITS:   codes.FailedPrecondition,
	dlmv1.Reason_REASON_IN_USE:          codes.FailedPrecondition,
	dlmv1.Reason_REASON_OTHER_UPGRADE:   codes.FailedPrecondition,
	dlmv1.Reason_REASON_DENIED:          codes.PermissionDenied,
	dlmv1.Reason_REASON_ABORTED:         codes.FailedPrecondition,
}

// Code returns the gRPC status code that a unary call uses for r. It returns codes.Unknown for a
// reason that this version does not know.
func Code(r dlmv1.Reason) codes.Code {
	if c, ok := codeOf[r]; ok {
		return c
	}
	return codes.Unknown
}

// reasonError returns the gRPC error for an answer that is not OK. It attaches the answer as a status
// detail.
func reasonError(r dlmv1.Reason, detail string, answer protoadapt.MessageV1) error {
	text := r.String()
	if detail != "" {
		text += ": " + detail
	}
	st := status.New(Code(r), text)
	if with, err := st.WithDetails(answer); err == nil {
		st = with
	}
	return st.Err()
}
