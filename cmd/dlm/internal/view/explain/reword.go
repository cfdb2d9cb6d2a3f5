package explain

import (
	"context"
	"errors"
	"strings"

	"google.golang.org/grpc/status"

	"dlm/client"
)

// reword returns the text of an error. It replaces the texts of wrapped client and gRPC errors by
// wording for users.
func reword(err error) string {
	switch e := err.(type) {
	case *client.Error:
		return rejectionText(e)
	case *client.ServerError:
		return e.Address + ": " + e.Detail()
	case interface{ GRPCStatus() *status.Status }:
		return e.GRPCStatus().Message()
	}
	causes := unwrap(err)
	if len(causes) == 2 && endsRetries(causes[0]) && isRejection(causes[1]) {
		return reword(causes[1]) // the last rejection is the real cause
	}
	text := err.Error()
	for _, cause := range causes {
		text = strings.Replace(text, cause.Error(), reword(cause), 1)
	}
	return text
}

// unwrap returns the errors that err wraps directly.
func unwrap(err error) []error {
	if several, ok := err.(interface{ Unwrap() []error }); ok {
		return several.Unwrap()
	}
	if cause := errors.Unwrap(err); cause != nil {
		return []error{cause}
	}
	return nil
}

// endsRetries reports whether err only says why a call was not tried again.
func endsRetries(err error) bool {
	timedOut := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, client.ErrDeadline)
	return !isRejection(err) && (timedOut || errors.Is(err, ErrDiskFull))
}

func isRejection(err error) bool { return errors.As(err, new(*client.Error)) }
