package web

import (
	"embed"
	"net/http"
)

// The page for people: plain HTML and a script that asks this server and no other. It shows what the endpoints tell, and can do what they do.

//go:embed page
var pageFiles embed.FS

// pages are the files by path, with their types.
var pages = map[string]struct{ file, kind string }{
	"/":            {"page/index.html", "text/html; charset=utf-8"},
	"/page.js":     {"page/page.js", "text/javascript; charset=utf-8"},
	"/timeline.js": {"page/timeline.js", "text/javascript; charset=utf-8"},
	"/page.css":    {"page/page.css", "text/css; charset=utf-8"},
}

// servePage answers a request for one of them. Whatever users have written stays text there; if it did not, the policy would let nothing of
// it run, or reach another server.
func servePage(w http.ResponseWriter, r *http.Request) bool {
	p, ok := pages[r.URL.Path]
	if !ok || r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	b, err := pageFiles.ReadFile(p.file)
	if err != nil {
		return false
	}
	w.Header().Set("Content-Type", p.kind)
	w.Header().Set("Content-Security-Policy",
		"default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
	w.Header().Set("Referrer-Policy", "no-referrer")
	_, _ = w.Write(b)
	return true
}
