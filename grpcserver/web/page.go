package web

import (
	"cmp"
	"embed"
	"net/http"
	"path"
	"strings"
)

// The web page is plain HTML, CSS and JavaScript modules, which use only this server's endpoints.
// page/page.js describes the modules, and test/page has their checks.

//go:embed page/*.html page/*.css page/*.js
var pageFiles embed.FS

var pageTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
}

// pagePolicy is the page's Content-Security-Policy, a second defense against script injection. The first
// is that the page inserts users' text only as text. Even if it did not, the browser would not parse
// that text as markup, run it, or let it reach another server.
const pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// servePage answers a request for a file of the page, and reports whether it was one.
func servePage(w http.ResponseWriter, r *http.Request) bool {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	name := cmp.Or(strings.TrimPrefix(r.URL.Path, "/"), "index.html")
	kind, known := pageTypes[path.Ext(name)]
	if !known {
		return false
	}
	b, err := pageFiles.ReadFile("page/" + name)
	if err != nil {
		return false
	}
	w.Header().Set("Content-Type", kind)
	w.Header().Set("Content-Security-Policy", pagePolicy)
	w.Header().Set("Referrer-Policy", "no-referrer")
	_, _ = w.Write(b)
	return true
}
