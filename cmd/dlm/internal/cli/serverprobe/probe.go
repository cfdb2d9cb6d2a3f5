package serverprobe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/view/memberview"
	"dlm/cmd/internal/human"
	"dlm/grpcserver/readiness"
	"dlm/internal/reach"
)

// probeTime is how long a server may take to accept a connection.
const probeTime = time.Second

// errCannotProbe means that only gRPC can resolve the address.
var errCannotProbe = errors.New("the address has a scheme")

// probeAddress returns nil if a connection to the server can be made.
func probeAddress(ctx context.Context, address string) error {
	if cli.HasGRPCScheme(address) {
		return errCannotProbe
	}
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	conn, err := reach.System().Dial(ctx, address, 0)
	if err == nil {
		_ = conn.Close()
	}
	return err
}

// probeAll asks all servers at once whether they accept a connection.
func probeAll(ctx context.Context, g *cli.Globals) (all []string, errs []error) {
	all = g.Addresses()
	errs = make([]error, len(all))
	var wg sync.WaitGroup
	for i, address := range all {
		wg.Go(func() { errs[i] = probeAddress(ctx, address) })
	}
	wg.Wait()
	return all, errs
}

// AwaitServer waits within --connect-timeout until one of the servers can be reached.
func AwaitServer(ctx context.Context, g *cli.Globals) error {
	ctx, cancel := g.WithTimeout(ctx)
	defer cancel()
	for {
		var causes error
		all, errs := probeAll(ctx, g)
		for i, err := range errs {
			if err == nil || errors.Is(err, errCannotProbe) {
				return nil
			}
			causes = reach.Join(causes, &client.ServerError{Address: all[i], Err: err})
		}
		select {
		case <-time.After(PollInterval):
		case <-ctx.Done():
			if cause := context.Cause(ctx); !errors.Is(cause, context.DeadlineExceeded) {
				return cause
			}
			return fmt.Errorf("%w: %w", client.ErrUnavailable, causes)
		}
	}
}

// ServerStatuses reports each server's own status when none of them serves. It returns "" if no server
// runs. told maps addresses to the statuses that the authenticated client has received. The other
// servers are asked without credentials, and may withhold the reason why they do not serve.
//
// If a leader answers and lacks a quorum, ServerStatuses reports that instead. Otherwise it gives no
// advice about the quorum: servers that this client cannot reach may have a quorum.
func ServerStatuses(g *cli.Globals, told map[string]string) string {
	all := g.Addresses()
	states, lines := make([]string, len(all)), make([]string, len(all))
	var asking sync.WaitGroup
	for i, address := range all {
		asking.Go(func() {
			states[i] = told[address]
			if states[i] == "" {
				states[i] = ownStatus(context.Background(), address)
			}
			lines[i] = fmt.Sprintf("\n  %s: %s", address, strings.ReplaceAll(human.Inert(states[i]), "\n", `\n`))
		})
	}
	asking.Wait()
	if mayReachLeader(all, states, told) {
		if outage := askLeader(g); outage != "" {
			return outage
		}
	}
	states = slices.DeleteFunc(states, func(s string) bool { return s == stateUnchecked || s == stateUnreachable })
	if len(states) == 0 {
		return ""
	}
	head := "no server is ready:"
	if !slices.ContainsFunc(states, func(s string) bool { return s != stateUnresponsive }) {
		head = "no answer from " + g.Server + ":"
	}
	return head + strings.Join(lines, "") +
		"\nIf the cluster has other members, add their addresses to --server, HOST:PORT,..."
}

// MemberAnswers reports whether a lock server runs at one of the addresses, whether or not it is ready.
func MemberAnswers(ctx context.Context, g *cli.Globals) bool {
	var answered atomic.Bool
	var asking sync.WaitGroup
	for _, address := range g.Addresses() {
		asking.Go(func() {
			if responds(ownStatus(ctx, address)) {
				answered.Store(true)
			}
		})
	}
	asking.Wait()
	return answered.Load()
}

func responds(state string) bool {
	return !slices.Contains([]string{stateUnchecked, stateUnreachable, stateUnresponsive}, state)
}

// mayReachLeader reports whether some server responds, and has not refused this client. A follower that
// is not ready still forwards.
func mayReachLeader(addresses, states []string, told map[string]string) bool {
	for i, address := range addresses {
		if responds(states[i]) && told[address] == "" {
			return true
		}
	}
	return false
}

// askLeader returns why the cluster completes no request and what to do, or "". A leader that cannot
// commit still answers reads.
func askLeader(g *cli.Globals) string {
	c, err := g.Dial()
	if err != nil {
		return ""
	}
	defer c.Leave()
	ctx, cancel := cli.WithDetailTimeout(context.Background())
	defer cancel()
	all, err := memberview.List(ctx, c)
	if err != nil {
		return ""
	}
	return memberview.ExplainTimeout(all)
}

// ownStatus returns these for a server that reports no status.
const (
	stateUnchecked    = "not checked"
	stateUnreachable  = "unreachable"
	stateUnresponsive = "accepts connections, but does not respond"
	stateReady        = "the server was ready a moment ago, but the request did not complete"
)

// ownStatus asks a server why it does not serve.
func ownStatus(ctx context.Context, address string) string {
	if cli.HasGRPCScheme(address) {
		return stateUnchecked
	}
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	conn, err := reach.System().Dial(ctx, address, 0)
	if err != nil {
		return stateUnreachable
	}
	switch ready, why, err := readiness.Ask(ctx, conn); {
	case err != nil:
		return stateUnresponsive
	case ready:
		return stateReady
	default:
		return why
	}
}

// PollInterval is the pause between two checks while a command waits for a server or a member.
const PollInterval = 200 * time.Millisecond
