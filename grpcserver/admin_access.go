package grpcserver

import (
	"net"
	"net/http"
	"slices"
	"strings"

	"dlm/grpcserver/internal/listener"
	"dlm/grpcserver/web"
)

// The admin port has no credentials, so access depends on where a request comes from. A page of
// another site can reach this machine through a local browser, by DNS rebinding. Its requests have
// that site's name in the Host header.

// adminConn describes a connection to the admin port.
type adminConn struct {
	remote   bool // it comes from another machine
	loopback bool // it goes to a loopback address
}

type adminConnKey struct{}

func describeAdminConn(c net.Conn) adminConn {
	at, isTCP := c.LocalAddr().(*net.TCPAddr)
	return adminConn{remote: !listener.OneMachine(c), loopback: isTCP && at.IP.IsLoopback()}
}

func adminConnOf(r *http.Request) adminConn {
	o, _ := r.Context().Value(adminConnKey{}).(adminConn)
	return o
}

// knowsHost reports whether the request's Host header names this server.
func (a *Admin) knowsHost(r *http.Request) bool {
	return web.KnowsHost(r.Host, func(host string) bool {
		configured := slices.ContainsFunc(a.names, func(name string) bool { return strings.EqualFold(name, host) })
		s := a.server.Load()
		return configured || s != nil && s.named(host)
	})
}

// forScrapers guards the metrics. It refuses other machines if Options.LocalMetrics is set. It refuses
// an unknown host name only on a loopback address, because elsewhere a scraper may use any name.
func (a *Admin) forScrapers(page http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch c := adminConnOf(r); {
		case c.remote && a.localMetrics:
			http.Error(w, "the metrics are served only to the server's own machine: start it without --local-metrics, "+
				"or set monitoring.exposeMetrics in the Helm chart", http.StatusForbidden)
		case c.loopback && !a.knowsHost(r):
			refuseHost(w)
		default:
			page.ServeHTTP(w, r)
		}
	}
}

// localOnly refuses other machines, and unknown host names at every address.
func (a *Admin) localOnly(page http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case adminConnOf(r).remote:
			http.Error(w, "this page is served only to the server's own machine: "+
				"use 'ssh -L' or 'kubectl port-forward'", http.StatusForbidden)
		case !a.knowsHost(r):
			refuseHost(w)
		default:
			page(w, r)
		}
	}
}

func refuseHost(w http.ResponseWriter) {
	http.Error(w, "unknown host name: use localhost or an IP address, or start the server with --web-name NAME",
		http.StatusMisdirectedRequest)
}
