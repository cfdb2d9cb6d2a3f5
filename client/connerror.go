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

var errNoResponse = errors.New("client: the server did not answer in time")

// connError records why a server is unusable. A call that fails while the client is disconnected
// reports the errors of all servers.
type connError struct {
	server   int
	endpoint string
	reached  bool // a connection was established
	err      error
}

// recordConnError replaces a server's error, and publishes all of them in Client.connErr. An error from
// a server that responded outranks one from a dead address of the same name. The error of a server that
// was passed to Dial outranks that of a server learned from the cluster.
func (l *loop) recordConnError(c connError) {
	learned := func(e connError) bool { return e.server >= l.servers }
	outranks := func(old connError) bool {
		if !learned(old) && learned(c) {
			return true
		}
		otherAddress := old.server == c.server && old.endpoint != c.endpoint
		return otherAddress && old.reached && !c.reached
	}
	if l.engine.Linked() || slices.ContainsFunc(l.connErrors, outranks) {
		return
	}
	superseded := func(old connError) bool { return old.server == c.server || learned(old) }
	l.connErrors = append(slices.DeleteFunc(l.connErrors, superseded), c)
	var all error
	for _, c := range l.connErrors {
		name, why := l.engine.Address(c.server), c.err
		if n, ok := l.c.net.(*network); ok && why == errNoResponse {
			why = n.timeoutError(name, c.endpoint)
		}
		all = reach.Join(all, &ServerError{name, why})
	}
	l.c.connErr.Store(&all)
}

// timeoutError names the party that did not respond: the endpoint, the name server or a proxy.
func (n *network) timeoutError(addr, endpoint string) error {
	switch {
	case endpoint != "":
		return fmt.Errorf("%s: %w", endpoint, errNoResponse)
	case n.resolves(addr):
		return routeTimeout{errors.New("the name server did not answer in time")}
	case n.proxyHint(addr) != "":
		return routeTimeout{fmt.Errorf("%w%s", errNoResponse, n.proxyHint(addr))}
	}
	return errNoResponse
}

// withProxyHint adds the proxy to an error from gRPC's dialer, which does not mention it.
func (n *network) withProxyHint(target string, err error) error {
	if isGRPCDialFailure(err) {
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
