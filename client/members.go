package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
)

// ErrRefused: the group of servers cannot be changed so. The text says why; nothing was changed.
var ErrRefused = errors.New("refused")

// ErrExists: the servers belong to a cluster already.
var ErrExists = errors.New("there is a cluster already")

// MemberInfo is a server of the group.
type MemberInfo struct {
	*dlmv1.MemberInfo
	// Lag is how many entries of the log it lacks, or has not acknowledged yet.
	Lag uint64
}

// Members tells what the leader knows of the servers.
func (c *Client) Members(ctx context.Context) ([]MemberInfo, error) {
	a, err := c.Query(ctx, "list members", &dlmv1.Read{Op: &dlmv1.Read_ListMembers{ListMembers: &dlmv1.ListMembers{}}})
	all := make([]MemberInfo, len(a.GetMembers()))
	for i, m := range a.GetMembers() {
		all[i] = MemberInfo{MemberInfo: m, Lag: a.GetIndex() - min(a.GetIndex(), m.GetIndex())}
	}
	return all, err
}

// RemoveMember has a server leave the group, and returns when it has left. by says who asks, for the server's log. It may be repeated: a member that
// has left is no error. Errors: ErrRefused, ErrNotFound, and that of ctx, after which it may go on.
func (c *Client) RemoveMember(ctx context.Context, id uint64, by string) error {
	return c.changeMembers(ctx, "remove a member", &dlmv1.ChangeMembersRequest{
		By: by, Op: &dlmv1.ChangeMembersRequest_Remove{Remove: &dlmv1.RemoveMember{Id: id}},
	})
}

// TransferLead has the server `from` lead no more, but `to`, or with 0 whoever is ready for it. Else as RemoveMember.
func (c *Client) TransferLead(ctx context.Context, from, to uint64, by string) error {
	return c.changeMembers(ctx, "hand the lead over", &dlmv1.ChangeMembersRequest{
		By: by, Op: &dlmv1.ChangeMembersRequest_Transfer{Transfer: &dlmv1.TransferLead{From: from, To: to}},
	})
}

// Found has servers form a cluster that were all started to join each other. It returns the cluster's id when all belong to it. Errors: ErrRefused
// if one of them does not answer, ErrExists if one belongs to a cluster: the others join that.
func (c *Client) Found(ctx context.Context, by string) (cluster []byte, err error) {
	return c.Bootstrap(ctx, by, 0)
}

// Bootstrap is like [Client.Found], but also fails with [ErrRefused] unless at least expect servers
// answer. Use it when the servers join a DNS name that may not list all of them yet. Servers up to
// release d087ab7 ignore expect.
func (c *Client) Bootstrap(ctx context.Context, by string, expect int) (cluster []byte, err error) {
	n, ok := c.net.(*network)
	if !ok {
		return nil, fmt.Errorf("client: found a cluster: %w", ErrUnsupported)
	}
	for server := 0; ; server++ {
		a, err := dlmv1grpc.NewGroupClient(n.grpc[server%len(n.grpc)]).Found(ctx, &dlmv1.FoundRequest{By: by, Expect: uint32(max(expect, 0))})
		if err = statusError(err); err == nil || ctx.Err() != nil || !errors.Is(err, ErrUnavailable) {
			if err != nil {
				err = fmt.Errorf("client: found a cluster: %w", err)
			}
			return a.GetClusterId(), err
		}
		select {
		case <-time.After(changeEvery):
		case <-ctx.Done():
			return nil, fmt.Errorf("client: found a cluster: %w: %w", context.Cause(ctx), err)
		}
	}
}

const (
	// changePatience is how long one server may take to answer before another one is asked.
	changePatience = 3 * time.Second
	changeEvery    = 100 * time.Millisecond
)

// changeMembers asks until it is done: another leader than before does not know what was asked.
func (c *Client) changeMembers(ctx context.Context, what string, r *dlmv1.ChangeMembersRequest) error {
	n, ok := c.net.(*network)
	if !ok {
		return fmt.Errorf("client: %s: %w", what, ErrUnsupported)
	}
	var last error
	for server := 0; ; {
		try, cancel := context.WithTimeout(ctx, changePatience)
		a, err := dlmv1grpc.NewGroupClient(n.grpc[server%len(n.grpc)]).ChangeMembers(try, r, grpc.WaitForReady(true))
		cancel()
		switch err = statusError(err); {
		case a.GetDone():
			return nil
		case err == nil:
			last = errors.New("it was begun, and is not done yet")
		case errors.Is(err, ErrUnavailable):
			last = err
			server++
		default:
			return fmt.Errorf("client: %s: %w", what, err)
		}
		select {
		case <-time.After(changeEvery):
		case <-ctx.Done():
			return fmt.Errorf("client: %s: %w: %w", what, context.Cause(ctx), last)
		}
	}
}

// statusError makes an error of this package of what a call by gRPC ended with.
func statusError(err error) error {
	st := status.Convert(err)
	switch st.Code() {
	case codes.OK:
		return nil
	case codes.Unauthenticated:
		return fmt.Errorf("%w: %w", ErrUnauthenticated, err)
	case codes.PermissionDenied:
		return fmt.Errorf("%w: %s", ErrDenied, st.Message())
	case codes.FailedPrecondition:
		return fmt.Errorf("%w: %s", ErrRefused, st.Message())
	case codes.AlreadyExists:
		return fmt.Errorf("%w: %s", ErrExists, st.Message())
	case codes.NotFound:
		return fmt.Errorf("%w: %s", ErrNotFound, st.Message())
	case codes.DataLoss:
		return fmt.Errorf("%w: %s", ErrDamaged, st.Message())
	case codes.Unimplemented:
		return fmt.Errorf("%w: %s", ErrUnsupported, st.Message())
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled:
		return fmt.Errorf("%w: %s", ErrUnavailable, st.Message())
	}
	return errors.New(st.Message())
}
