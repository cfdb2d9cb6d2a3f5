// Package reach connects to a HOST:PORT address by whichever route works: the HTTP proxy that
// applies to it, or any address that its name resolves to. A route that leads nowhere delays the
// next one only briefly, and a failure names every route that was tried.
package reach

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"
)

// stagger is how long a route is tried alone. RFC 8305 recommends it for connection attempts.
const stagger = 250 * time.Millisecond

// Network resolves names and makes connections, as net.Resolver and net.Dialer do.
type Network interface {
	LookupHost(ctx context.Context, host string) ([]string, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// Routes are the ways from this process to other hosts.
type Routes struct {
	Network
	// Proxy returns the proxy for a request, like http.Transport.Proxy. If it is nil, no proxy is used.
	Proxy func(*http.Request) (*url.URL, error)
}

// System returns the operating system's network, with the proxy that the environment names.
func System() Routes {
	return Routes{Proxy: http.ProxyFromEnvironment, Network: struct {
		*net.Resolver
		*net.Dialer
	}{net.DefaultResolver, &net.Dialer{}}}
}

// ProxyFor returns the proxy that applies to an address, or nil.
func (r Routes) ProxyFor(address string) (*url.URL, error) {
	if r.Proxy == nil {
		return nil, nil
	}
	return r.Proxy(&http.Request{URL: &url.URL{Scheme: "https", Host: address}})
}

// HasName reports whether the host of an address has to be looked up.
func HasName(address string) bool {
	host, _, err := net.SplitHostPort(address)
	_, notIP := netip.ParseAddr(host)
	return err == nil && host != "" && notIP != nil
}

// CutHTTPS returns the HOST:PORT of https://HOST[:PORT], and any other address as it is. The default
// port is 443.
func CutHTTPS(address string) (hostPort string, found bool) {
	scheme, rest, found := strings.Cut(address, "://")
	if !found || !strings.EqualFold(scheme, "https") {
		return address, false
	}
	if rest = strings.TrimSuffix(rest, "/"); rest != "" && !strings.Contains(rest, ":") || strings.HasSuffix(rest, "]") {
		rest += ":443"
	}
	return rest, true
}

// Resolve returns the HOST:PORT addresses that an address stands for; at least one.
func (r Routes) Resolve(ctx context.Context, address string) ([]string, error) {
	if !HasName(address) {
		return []string{address}, nil
	}
	host, port, _ := net.SplitHostPort(address)
	hosts, err := r.LookupHost(ctx, host)
	if err != nil {
		return nil, err
	}
	if len(hosts) == 0 {
		return nil, fmt.Errorf("lookup %s: the name has no addresses", host)
	}
	all := make([]string, len(hosts))
	for i, h := range hosts {
		all[i] = net.JoinHostPort(h, port)
	}
	return all, nil
}

// Dialer connects by one route.
type Dialer func(context.Context) (net.Conn, error)

// Closer is the result of trying a route.
type Closer interface{ Close() error }

// Dial connects to an address. If its name resolves to several addresses, the argument turn selects
// which is tried first, so callers should increment it when they retry.
func (r Routes) Dial(ctx context.Context, address string, turn int) (net.Conn, error) {
	return Try(ctx, r, address, turn, func(ctx context.Context, dial Dialer) (net.Conn, error) { return dial(ctx) })
}

// Try connects to an address like Dial, but a route counts as working only when the function use
// succeeds with it. That function can include a handshake, which a frozen server does not complete
// although it accepts connections.
func Try[T Closer](ctx context.Context, r Routes, address string, turn int, use func(context.Context, Dialer) (T, error)) (none T, err error) {
	direct := func(ctx context.Context) (T, error) {
		all, err := r.Resolve(ctx, address)
		if err != nil {
			return none, err
		}
		return First(ctx, len(all), func(ctx context.Context, i int) (T, error) {
			return use(ctx, func(ctx context.Context) (net.Conn, error) { return r.DialContext(ctx, "tcp", all[(turn+i)%len(all)]) })
		})
	}
	proxy, err := r.ProxyFor(address)
	if err != nil {
		return none, fmt.Errorf("the proxy in the environment: %w", err)
	}
	if proxy == nil {
		return direct(ctx)
	}
	return First(ctx, 2, func(ctx context.Context, i int) (T, error) {
		if i > 0 {
			return direct(ctx)
		}
		return use(ctx, func(ctx context.Context) (net.Conn, error) { return dialThrough(ctx, proxy, address) })
	})
}

// First calls try for 0 to n-1 and returns the first success. Each call starts when another has
// failed, or a moment after the previous one. The calls that lose are canceled, and their results
// closed. If none succeeds, the error wraps all of theirs.
func First[T Closer](ctx context.Context, n int, try func(ctx context.Context, i int) (T, error)) (won T, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type outcome struct {
		result T
		err    error
	}
	outcomes, decided := make(chan outcome), false
	for started, ended := 0, 0; ended < started || started == 0 || started < n && ctx.Err() == nil; {
		var next <-chan time.Time
		if started < n && (started == 0 || ctx.Err() == nil) {
			go func(i int) {
				result, err := try(ctx, i)
				outcomes <- outcome{result, err}
			}(started)
			started++
			next = time.After(stagger)
		}
		select {
		case <-next:
		case o := <-outcomes:
			ended++
			switch {
			case o.err == nil && decided:
				_ = o.result.Close()
			case o.err == nil:
				won, err, decided = o.result, nil, true
				cancel()
			case !decided:
				err = Join(err, o.err)
			}
		}
	}
	return won, err
}

// Join is like errors.Join, but keeps the message on one line. The first error may be nil, but not the
// second.
func Join(first, second error) error {
	if first == nil {
		return second
	}
	return fmt.Errorf("%w; %w", first, second)
}
