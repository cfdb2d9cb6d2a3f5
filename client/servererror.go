package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"dlm/wire"
)

// A ServerError says why the client cannot use one server. [ServerErrors] extracts them from the error
// of a failed call.
type ServerError struct {
	Address string // as passed to Dial, or as learned from the cluster
	Err     error
}

func (e *ServerError) Error() string { return e.Address + ": " + e.Err.Error() }

func (e *ServerError) Unwrap() error { return e.Err }

// ServerErrors returns the causes of an error that matches [ErrUnavailable] or [ErrUnauthenticated],
// one for each server whose failure is known.
func ServerErrors(err error) (all []*ServerError) {
	switch e := err.(type) {
	case *ServerError:
		return []*ServerError{e}
	case interface{ Unwrap() error }:
		return ServerErrors(e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, inner := range e.Unwrap() {
			all = append(all, ServerErrors(inner)...)
		}
	}
	return all
}

// A Cause is a kind of [ServerError]. Later releases may add kinds.
type Cause int

const (
	// CauseUnreachable means that the name did not resolve, or that the connection failed or broke.
	CauseUnreachable Cause = iota
	// CauseNoResponse means that the server, its name server or a proxy did not respond in time.
	CauseNoResponse
	// CauseNotReady means that the server responded, but does not serve. It gives the reason only to
	// clients that may know it.
	CauseNotReady
	// CauseFull means that the server has reached its limit of connections or streams.
	CauseFull
	// CauseHTTP means that an HTTP server responded, such as the admin port.
	CauseHTTP
	// CauseOtherProtocol means that something else responded, which is not a lock server either.
	CauseOtherProtocol
	// CauseCredentials means that the client's certificate or access token is missing, unusable or
	// rejected, or that only one side uses TLS.
	CauseCredentials
	// CauseServerCertificate means that the client cannot verify the server's certificate.
	CauseServerCertificate
	// CauseTLSVersion means that the two sides share no TLS version or application protocol.
	CauseTLSVersion
)

// Cause returns the kind of the failure.
func (e *ServerError) Cause() Cause {
	cause, _ := classify(e.Err)
	return cause
}

// Detail describes the failure for users, without the address. Its wording may change.
func (e *ServerError) Detail() string {
	_, detail := classify(e.Err)
	return detail
}

var (
	errServerClosed  = errors.New("the server closed the connection")
	errNotLockServer = errors.New(
		"this is not a lock server, or a proxy in between only speaks HTTP/2 (then use dns:///HOST:PORT)")
)

// routeTimeout is a timeout whose text names a proxy or the name server as the likely culprit.
type routeTimeout struct{ error }

func (e routeTimeout) Unwrap() error { return e.error }

// unavailableStatus is the message of an administrative call's UNAVAILABLE status.
type unavailableStatus string

func (e unavailableStatus) Error() string { return string(e) }

// statusCarrier is an error that is a gRPC status itself, as opposed to one that wraps it.
type statusCarrier interface {
	error
	GRPCStatus() *status.Status
}

func classify(err error) (_ Cause, detail string) {
	if kind, ok := errors.AsType[wire.KindError](err); ok && kind.LooksLikeHTTP() {
		return CauseHTTP, "an HTTP server answers, not a lock server"
	}
	if message, ok := errors.AsType[unavailableStatus](err); ok {
		return classifyStatus(status.New(codes.Unavailable, string(message)))
	}
	if carrier, ok := errors.AsType[statusCarrier](err); ok {
		return classifyStatus(carrier.GRPCStatus())
	}
	switch {
	case errors.Is(err, errNotLockServer):
		return CauseOtherProtocol, errNotLockServer.Error()
	case errors.Is(err, errHandshakeRefused):
		return CauseTLSVersion, err.Error()
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return CauseServerCertificate, err.Error()
	case isAuthFailure(err):
		return CauseCredentials, err.Error()
	case errors.As(err, new(routeTimeout)):
		return CauseNoResponse, err.Error()
	case errors.Is(err, errNoResponse), errors.Is(err, context.DeadlineExceeded):
		return CauseNoResponse, "it did not answer in time"
	case errors.Is(err, errServerClosed):
		return CauseUnreachable, "it closed the connection"
	}
	return CauseUnreachable, withoutSystemCall(err).Error()
}

func classifyStatus(st *status.Status) (_ Cause, detail string) {
	if cause, detail, ok := grpcOwnFailure(st); ok {
		return cause, detail
	}
	switch st.Code() {
	case codes.Unavailable:
		return CauseNotReady, st.Message()
	case codes.ResourceExhausted:
		return CauseFull, st.Message()
	case codes.Unauthenticated:
		return CauseCredentials, st.Message()
	case codes.DeadlineExceeded:
		return CauseNoResponse, "it did not answer in time"
	}
	return CauseUnreachable, st.Message()
}

// withoutSystemCall shortens "dial tcp ADDRESS: connect: connection refused" to its last part. It
// leaves a wrapped error whole, because the wrapper names a proxy or other routes.
func withoutSystemCall(err error) error {
	if op, ok := err.(*net.OpError); ok && op.Op == "dial" {
		err = op.Err
	}
	if call, ok := err.(*os.SyscallError); ok {
		return call.Err
	}
	return err
}
