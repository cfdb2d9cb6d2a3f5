package client

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"dlm/internal/reach"
)

var errSilent = errors.New("client: the server did not answer in time")

// cause is why one of the servers is of no use. Calls that fail without a connection name them all.
type cause struct {
	server   int
	endpoint string
	reached  bool // a connection was established
	err      error
}

// blame replaces a server's cause, and publishes them all. What a server has said counts for more
// than a dead address of the same name, and a listed server for more than a learned one.
func (l *loop) blame(c cause) {
	outranks := func(o cause) bool {
		return o.server == c.server && o.endpoint != c.endpoint && o.reached && !c.reached || o.server < l.servers && c.server >= l.servers
	}
	if l.engine.Linked() || slices.ContainsFunc(l.causes, outranks) {
		return
	}
	l.causes = append(slices.DeleteFunc(l.causes, func(o cause) bool { return o.server == c.server || o.server >= l.servers }), c)
	var all error
	for _, c := range l.causes {
		name, why := l.engine.Address(c.server), c.err
		if n, ok := l.c.net.(*network); ok && why == errSilent {
			why = n.silence(name, c.endpoint)
		}
		all = reach.Join(all, fmt.Errorf("%s: %w", name, why))
	}
	l.c.health.Store(&all)
}

// silence says who has not answered an attempt at an address.
func (n *network) silence(addr, endpoint string) error {
	switch {
	case endpoint != "":
		return fmt.Errorf("%s: %w", endpoint, errSilent)
	case n.resolves(addr):
		return errors.New("the name server did not answer in time")
	case n.proxyHint(addr) != "":
		return fmt.Errorf("%w%s", errSilent, n.proxyHint(addr))
	}
	return errSilent
}

// blameProxy adds the proxy to an error of gRPC's dialer, which uses it without saying so.
func (n *network) blameProxy(target string, err error) error {
	if status.Code(err) == codes.Unavailable && strings.Contains(err.Error(), "Error while dialing") {
		return status.Error(codes.Unavailable, status.Convert(err).Message()+n.proxyHint(target))
	}
	return err
}

// proxyHint names the proxy that applies to an address or a gRPC target. It is empty if none does.
func (n *network) proxyHint(target string) string {
	proxy, _ := n.routes.ProxyFor(strings.TrimPrefix(target[strings.LastIndex(target, "/")+1:], "dns:"))
	if proxy == nil || strings.HasPrefix(target, "unix") && hasScheme(target) {
		return ""
	}
	return fmt.Sprintf("; the environment names the proxy %s for it: see NO_PROXY", proxy.Redacted())
}
