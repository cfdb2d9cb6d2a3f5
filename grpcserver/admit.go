package grpcserver

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
	"dlm/grpcserver/internal/listener"
	"dlm/replica/admission"
)

// A recovery may take minutes. Meanwhile a supervisor needs to see that the server is alive but not yet
// serving, so the server accepts connections from the start. It answers health checks at once. Other
// calls wait for as long as a short recovery takes, and then fail with the reason. The time limit also
// keeps the calls of clients that have given up from piling up.

// admitPatience is how long a call waits for the recovery. It is shorter than the clients' timeout for
// the first message of a stream.
const admitPatience = time.Second

var (
	errFollows    = status.Error(codes.Unavailable, "another member is the leader: connect again")
	errRecovering = status.Error(codes.Unavailable, "the server is recovering its data directory and does not serve yet")
	errChecking   = status.Error(codes.Unavailable, "the server is checking its data directory against the other servers and does not serve yet")
	errParts      = status.Error(codes.Unavailable, "the server is no longer the leader: connect again")
	errBegins     = status.Error(codes.Unavailable, "the server has just been elected leader and does not serve yet")
	errBehind     = status.Error(codes.Unavailable, "the server has not caught up with the leader yet, or is waiting to become a voter")
	errHasCluster = status.Errorf(codes.AlreadyExists, "this server %v", admission.ErrExists)
	errNoRoom     = status.Error(codes.Unavailable, "the server cannot store its log or the cluster's files: the disk is full; it resumes as soon as there is space")
	errNoInodes   = status.Error(codes.Unavailable, "the server cannot store its log or the cluster's files: the disk is full, for lack of inodes; it resumes as soon as there are enough")
)

// admit waits up to admitPatience for the server to be ready. It returns nil if the server can serve
// the call, and otherwise the reason why it cannot.
func (s *Server) admit(ctx context.Context) error {
	select {
	case <-s.ready:
		return s.leadsAlone()
	default:
	}
	patience := time.NewTimer(admitPatience)
	defer patience.Stop()
	select {
	case <-s.ready:
		return s.leadsAlone()
	case <-s.stop:
		return errStopping
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	case <-patience.C:
		return s.why()
	}
}

// why returns the reason why the server is not serving now.
func (s *Server) why() error {
	select {
	case <-s.stop:
		return errStopping
	default:
	}
	switch phase, waitsFor := s.starter.Phase(), s.starter.WaitsFor(); {
	case phase == admission.Starting:
		return errChecking
	case phase != admission.Running && waitsFor != "":
		return status.Error(codes.Unavailable, "the server belongs to no cluster yet: "+waitsFor)
	}
	if s.noRoom.Load() && s.noInodes.Load() {
		return errNoInodes
	}
	if s.noRoom.Load() {
		return errNoRoom
	}
	if text := s.stall.text.Load(); text != nil {
		return status.Error(codes.Unavailable, *text)
	}
	if s.lockout.active.Load() {
		return errLockout
	}
	v := s.router.View()
	if v != nil && v.Leader == 0 {
		return s.diagnosis.err()
	}
	select {
	case <-s.ready:
	default:
		return errRecovering
	}
	switch {
	case v == nil:
		return errStopping // the server is about to stop
	case v.Leader == v.Self:
		return errBegins
	}
	return errBehind
}

// leadsAlone returns nil unless the server is a cluster member that is not serving as the leader. A
// client that connected before the server knew its role was not forwarded to the leader. So leadsAlone
// closes the client connections, and the clients reach the leader when they reconnect.
func (s *Server) leadsAlone() error {
	v := s.router.View()
	if v == nil || v.Serves {
		return nil
	}
	select {
	case <-s.stop: // the node closes the connections, after the clients have had time to move to the successor
	default:
		s.closeClients()
	}
	if v.Leader == 0 {
		return s.diagnosis.err()
	}
	return errFollows
}

// HealthWhy is the key of the trailer in which the gRPC health service explains why the server is
// not serving. Only callers on the same machine and authenticated ones get the reason.
const HealthWhy = "dlm-why"

// ours reports whether a method belongs to a dlm service. Unlike health checks and reflection, those
// need the recovered state.
func ours(method string) bool { return strings.HasPrefix(method, "/"+dlmPackage) }

func aboutHealth(method string) bool { return strings.HasPrefix(method, "/grpc.health.v1.Health/") }

// refusal returns why a call is refused, or nil. A health check is never refused.
func refusal(ctx context.Context, method string) error {
	if aboutHealth(method) {
		return nil
	}
	return listener.Refusal(ctx)
}

// dlmPackage is the prefix of the names of dlm's gRPC services.
var dlmPackage = string(dlmv1.File_dlm_v1_dlm_proto.Package()) + "."

// admitCall is the interceptor of unary gRPC calls. It authenticates a call and waits for the server to
// be ready. To a health check that reports NOT_SERVING, it adds the reason.
func (s *Server) admitCall(ctx context.Context, r any, info *grpc.UnaryServerInfo, call grpc.UnaryHandler) (any, error) {
	bootstraps := info.FullMethod == dlmv1grpc.Group_Found_FullMethodName
	if why := refusal(ctx, info.FullMethod); why != nil {
		if bootstraps && status.Code(why) == codes.Unavailable && s.starter.Phase() == admission.Running {
			return nil, errHasCluster // a member knows that it has a cluster, even without a leader
		}
		return nil, why
	}
	if ours(info.FullMethod) && !bootstraps { // a server without state must accept a bootstrap
		if err := s.admit(ctx); err != nil {
			return nil, err
		}
	}
	answer, err := call(ctx, r)
	if h, ok := answer.(*healthpb.HealthCheckResponse); ok && err == nil && h.GetStatus() == healthpb.HealthCheckResponse_NOT_SERVING {
		why := listener.ErrNoDetail
		if listener.GetsDetail(ctx) {
			why = s.why()
		}
		err = grpc.SetTrailer(ctx, metadata.Pairs(HealthWhy, status.Convert(why).Message()))
	}
	return answer, err
}

// admitStream is the interceptor of gRPC streams. It authenticates a stream and waits for the server to
// be ready.
func (s *Server) admitStream(srv any, st grpc.ServerStream, info *grpc.StreamServerInfo, serve grpc.StreamHandler) error {
	if why := refusal(st.Context(), info.FullMethod); why != nil {
		return why
	}
	if ours(info.FullMethod) {
		if err := s.admit(st.Context()); err != nil {
			return err
		}
	}
	return serve(srv, budgetedStream{st, s})
}

// interruptible is a listener whose Accept can be interrupted without closing it. TCP and Unix
// listeners qualify.
type interruptible interface {
	net.Listener
	SetDeadline(time.Time) error
}

// earlyAccept accepts connections before Serve is called. Until then the listener belongs to the caller
// of Open, and must stay open if Open fails.
type earlyAccept struct {
	interruptible
	taken  atomic.Bool
	result chan error // receives the result of gRPC's Serve
}

// acceptEarly starts accepting connections. It returns nil if the listener is not interruptible.
func (s *Server) acceptEarly() *earlyAccept {
	l, ok := s.opts.Listener.(interruptible)
	if !ok {
		return nil
	}
	e := &earlyAccept{interruptible: l, result: make(chan error, 1)}
	go func() { e.result <- s.grpc.Serve(s.mux.Wrap(e)) }()
	return e
}

// Close is called by gRPC. Until take has been called, it only interrupts Accept.
func (e *earlyAccept) Close() error {
	if e.taken.Load() {
		return e.interruptible.Close()
	}
	return e.SetDeadline(time.Unix(1, 0))
}

// take passes ownership of the listener to Serve, and returns the channel with gRPC's result. It
// returns nil if e is nil.
func (e *earlyAccept) take() chan error {
	if e == nil {
		return nil
	}
	e.taken.Store(true)
	return e.result
}

// end stops accepting after Open has failed. It leaves the listener open, without a deadline.
func (e *earlyAccept) end(s *Server) {
	if e == nil {
		return
	}
	s.stopNow()
	<-e.result
	s.warnIf(e.SetDeadline(time.Time{}), "resetting the listener's deadline")
}
