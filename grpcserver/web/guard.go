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

// Any web page can make its visitor's browser send requests to this server. Three checks stop them:
//
//   - Origin or Sec-Fetch-Site reveals a page of another origin.
//   - Host reveals DNS rebinding, where the page's own name resolves to this server, so that the
//     browser sees only one origin.
//   - Content-Type reveals an old browser's form, which has neither Origin nor Sec-Fetch-Site, but
//     cannot send JSON.

// protect sets the headers that stop browsers from sniffing, caching or running a response, and from
// giving it to another origin.
func protect(h http.Header) {
	h["X-Content-Type-Options"] = noSniff
	h["Cross-Origin-Resource-Policy"] = sameOrigin
	h["Content-Security-Policy"] = noSources
	h["Cache-Control"] = noStore
}

// All responses share these values. Header.Set and Header.Add leave them as they are.
var (
	noSniff    = []string{"nosniff"}
	sameOrigin = []string{"same-origin"}
	noSources  = []string{"default-src 'none'; frame-ancestors 'none'"}
	noStore    = []string{"no-store"}
	jsonType   = []string{"application/json"}
)

// admit rejects a request that a foreign page may have sent.
func (h *Handler) admit(r *http.Request) error {
	if mayBeRebound(r) && !KnowsHost(r.Host, h.Named) {
		host := hostOf(r.Host)
		return &failure{status: http.StatusMisdirectedRequest, Reason: "unknown_host", Message: fmt.Sprintf(
			"unknown host name %q: use the server's IP address, or start the server with --web-name %s", host, host)}
	}
	// A proxy may have replaced Host, so the browser's own verdict comes first. Pages cannot set it.
	if origin := r.Header.Get("Origin"); origin != "" && r.Header.Get("Sec-Fetch-Site") != "same-origin" {
		if u, err := url.Parse(origin); err != nil || u.Host != r.Host {
			return foreign(origin + " to " + r.Host)
		}
	}
	if h.guard.Check(r) != nil {
		return foreign("another site")
	}
	return nil
}

// mayBeRebound reports whether a page could have sent the request by DNS rebinding. Under TLS it
// could not, because the certificate lacks the page's name. A browser adds Origin to every POST,
// but its same-origin GET looks like a program's.
func mayBeRebound(r *http.Request) bool {
	fromProgram := r.Method == http.MethodPost && checkType(r.Header.Get("Content-Type")) == nil &&
		r.Header.Get("Origin") == "" && r.Header.Get("Sec-Fetch-Site") == ""
	return r.TLS == nil && !fromProgram
}

// KnowsHost reports whether a Host header names this server. IP addresses and localhost always do, and
// the function named decides for other names. An empty header passes too, because HAProxy's health
// checks send none.
func KnowsHost(header string, named func(host string) bool) bool {
	host := hostOf(header)
	_, err := netip.ParseAddr(host)
	return err == nil || host == "" || host == "localhost" || named(host)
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

// checkType requires the type application/json, which a page cannot send to another origin without a
// CORS preflight.
func checkType(header string) error {
	if header == "application/json" { // parsing would allocate
		return nil
	}
	if kind, _, err := mime.ParseMediaType(header); err == nil && kind == "application/json" {
		return nil
	}
	return &failure{
		status: http.StatusUnsupportedMediaType, Reason: "invalid",
		Message: "the request body must be JSON, with Content-Type: application/json",
	}
}
