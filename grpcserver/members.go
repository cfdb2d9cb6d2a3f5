package grpcserver

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
	"dlm/core"
	"dlm/grpcserver/internal/audit"
	"dlm/grpcserver/internal/listener"
	"dlm/grpcserver/internal/startup"
	"dlm/internal/bootstrap"
	"dlm/internal/memberid"
	"dlm/replica"
	"dlm/replica/admission"
)

// groupService implements the gRPC service Group.
type groupService struct {
	dlmv1grpc.UnimplementedGroupServer
	*Server
}

// ask runs a function on the node between two iterations of the event loop. It returns false if the node
// has ended.
func (l *nodeLoop) ask(what func(now time.Duration, n *replica.Node)) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended || l.fatal != nil {
		return false
	}
	what(l.clock(), l.node)
	l.inbox.nudge() // the next iteration carries out the effects
	return true
}

var errNoChange = status.Error(codes.Unimplemented, "this server version does not support the requested membership change")

// ChangeMembers implements the RPC. It starts the requested change, and reports whether it is complete.
func (s groupService) ChangeMembers(ctx context.Context, r *dlmv1.ChangeMembersRequest) (*dlmv1.ChangeMembersAnswer, error) {
	if err := s.mayOperate(ctx, "change the members"); err != nil {
		return nil, err
	}
	done, err := false, errNoChange
	asked := s.loop.ask(func(now time.Duration, n *replica.Node) {
		switch op := r.GetOp().(type) {
		case *dlmv1.ChangeMembersRequest_Remove:
			done, err = n.Replace(now, op.Remove.GetId(), op.Remove.GetSuccessor())
		case *dlmv1.ChangeMembersRequest_Transfer:
			done, err = n.TransferLead(now, op.Transfer.GetFrom(), op.Transfer.GetTo())
		}
	})
	if !asked {
		return nil, errStopping
	}
	caller, args := listener.Caller(ctx), []any{"by", audit.Clip(r.GetBy()), "asked", audit.Clip(r.String()), "done", done}
	if id := max(r.GetRemove().GetId(), r.GetTransfer().GetTo()); id != 0 {
		args = append(args, "member", memberid.Format(id))
	}
	if err != nil {
		s.audit.Refused("members", "membership change refused", caller, append(args, "error", err)...)
	} else if text := r.String(); !done && *s.asked.Swap(&text) != text { // log once: the client polls
		s.audit.Action("members", "membership change requested by an operator", caller, args...)
	}
	switch {
	case err == nil:
		return &dlmv1.ChangeMembersAnswer{Done: done}, nil
	case errors.Is(err, replica.ErrNotLeading):
		return nil, status.Error(codes.Unavailable, err.Error())
	case errors.Is(err, replica.ErrNoMember):
		return nil, status.Error(codes.NotFound, err.Error())
	case errors.Is(err, errNoChange):
		return nil, err
	}
	return nil, status.Error(codes.FailedPrecondition, err.Error())
}

// auditJoin logs every new member. A removed one that joins again has a new ID, so the leader cannot
// tell it from any other server that has the members' credential.
func (s *Server) auditJoin(m *dlmv1.Member) {
	s.opts.Logger.Warn("a server has joined the cluster", "audit", "members",
		"member", memberid.Format(m.GetId()), "name", audit.Clip(m.GetName()), "address", audit.Clip(m.GetAddress()))
}

// mayOperate returns an error unless the caller has the operate permission. It guards the actions that
// the lock table does not check: backups and membership changes.
func (s *Server) mayOperate(ctx context.Context, what string) error {
	a, err := service{Server: s}.Query(ctx, &dlmv1.Read{Op: &dlmv1.Read_GetRights{GetRights: &dlmv1.GetRights{Verb: "operate"}}})
	if err != nil || a.GetAllowed() {
		return err
	}
	s.audit.Denied(listener.Caller(ctx), fmt.Sprintf("%q lacks the operate permission to %s", a.GetWho(), what))
	return status.Error(codes.PermissionDenied, a.GetDetail())
}

// Found implements the RPC that bootstraps a cluster. It returns when every server that Join names
// durably belongs to the new cluster.
func (s groupService) Found(ctx context.Context, r *dlmv1.FoundRequest) (*dlmv1.FoundAnswer, error) {
	caller := listener.Caller(ctx)
	var servers []string
	permissions, err := s.firstPermissions(caller)
	if err == nil {
		servers, err = s.starter.Bootstrap(ctx, int(min(r.GetExpect(), math.MaxInt32)), permissions)
	}
	if errors.Is(err, startup.ErrEarly) {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	if err == nil {
		s.audit.Action("found", "an operator is bootstrapping a cluster on this server", caller, "by", audit.Clip(r.GetBy()), "with", s.opts.Join)
	} else if !errors.Is(err, startup.ErrBusy) && r.GetExpect() != bootstrap.Inquiry {
		s.audit.Refused("found", "bootstrap refused", caller, "by", audit.Clip(r.GetBy()), "error", err)
	}
	if errors.Is(err, admission.ErrOnlyJoins) {
		s.warnIf(grpc.SetTrailer(ctx, metadata.Pairs(bootstrap.OnlyJoins, "true")), "answering a bootstrap")
	}
	switch {
	case errors.Is(err, startup.ErrBusy):
		return nil, s.why()
	case errors.Is(err, admission.ErrExists):
		return nil, status.Error(codes.AlreadyExists, err.Error())
	case err != nil:
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	select {
	case <-s.ready:
	case <-s.stop:
		return nil, errStopping
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	if err := s.starter.AwaitJoined(ctx, servers); err != nil {
		return nil, status.Error(codes.DeadlineExceeded, err.Error())
	}
	return &dlmv1.FoundAnswer{ClusterId: s.self.Cluster[:]}, nil
}

// firstPermissions returns the initial permissions of a cluster that this caller bootstraps. Without
// TLS, callers have no names, so the cluster gets no permissions.
func (s *Server) firstPermissions(caller string) (string, error) {
	if s.opts.keys == nil || s.starter.Phase() == admission.Running {
		return "", nil
	}
	return core.FirstPermissions(caller)
}
