package offline

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/readiness"
)

// ErrOthersRunning means that a server is running at another member's address. The old cluster may then
// have a quorum, and the recovered member would get its servers fenced.
var ErrOthersRunning = errors.New("other servers of this cluster are running")

// askTime is the timeout for checkStopped. It lets a resolver give up on its first name server, which
// takes 5 s by default.
const askTime = 10 * time.Second

// checkStopped returns ErrOthersRunning if a server runs at any member's address. It asks them all for
// their readiness at once, until ctx ends. That needs no credentials, even with TLS. The answer does not
// tell a member from a server with an empty directory at the same address, so both count as running.
func checkStopped(ctx context.Context, members []*dlmv1.Member) error {
	found := make([]string, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() { found[i] = describeRunning(ctx, m.GetAddress()) })
	}
	asking.Wait()
	found = slices.DeleteFunc(found, func(s string) bool { return s == "" })
	if len(found) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrOthersRunning, strings.Join(found, "; "))
}

// describeRunning returns "" if it finds no server at the address.
func describeRunning(ctx context.Context, address string) string {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return ""
	}
	switch ready, _, err := readiness.Ask(ctx, c); {
	case errors.Is(err, errors.ErrUnsupported): // another program, or a proxy without a server
		return ""
	case err != nil: // a paused or overloaded member may resume at any time
		return address + " accepts connections, but does not respond"
	case ready:
		return address + " is ready, so its cluster has a quorum"
	}
	return address + " answers, but is not ready"
}
