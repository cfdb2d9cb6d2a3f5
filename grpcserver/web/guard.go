package web

import (
	"fmt"
	"mime"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
)

// A web page that somebody happens to open can have the browser send requests to any address that the machine reaches, and to this server
// with them. Three things stop it. A page of another origin is named by Origin or Sec-Fetch-Site, and refused. Its name may have been made to
// point to this machine, so that the browser takes the server for the page's own: then Host is a name that the server does not have. And a
// request without either, such as an old browser's form would send, has no body of JSON.

// protect tells browsers to take an answer as what it is, and for nobody else.
func protect(h http.Header) {
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
	h.Set("Cache-Control", "no-store")
}

// admit refuses what a page of a stranger may have sent.
func (h *Handler) admit(r *http.Request) error {
	host := hostOf(r.Host)
	if _, err := netip.ParseAddr(host); err != nil && host != "localhost" && !h.Named(host) {
		return &failure{status: http.StatusMisdirectedRequest, Reason: "unknown_host", Message: fmt.Sprintf(
			"unknown host name %q: use the server's IP address, or start the server with --web-name %s", host, host)}
	}
	if origin := r.Header.Get("Origin"); origin != "" {
		if u, err := url.Parse(origin); err != nil || u.Host != r.Host {
			return foreign(origin)
		}
	}
	if h.guard.Check(r) != nil {
		return foreign("another site")
	}
	return nil
}

func foreign(origin string) error {
	return &failure{status: http.StatusForbidden, Reason: "foreign_page", Message: "cross-origin requests from " + origin + " are not allowed"}
}

// hostOf is a Host header without its port, brackets and last dot.
func hostOf(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
}

// checkType wants JSON, which no page may send to another origin without having asked.
func checkType(header string) error {
	if kind, _, err := mime.ParseMediaType(header); err == nil && kind == "application/json" {
		return nil
	}
	return &failure{
		status: http.StatusUnsupportedMediaType, Reason: "invalid",
		Message: "the request body must be JSON, with Content-Type: application/json",
	}
}
