package fencing

import (
	"net/http"
	"strconv"
	"sync"
)

// Header carries the token.
const Header = "Fencing-Token"

// Guard rejects a request whose token is lower than one it has already seen. All of a holder's
// requests, including its reads, must pass through one Guard. The highest token must be kept as long
// as the resource exists, so this in-memory Guard suits only an in-memory resource.
type Guard struct {
	Next http.Handler

	mu   sync.Mutex
	seen uint64
}

func (g *Guard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	token, err := strconv.ParseUint(r.Header.Get(Header), 10, 64)
	if err != nil {
		http.Error(w, Header+" must be the token of your lock", http.StatusBadRequest)
		return
	}
	w.Header().Set("Cache-Control", "no-store") // a read from a cache would not store its token
	// Hold the mutex while Next runs, so that no newer token gets between the check and the access.
	g.mu.Lock()
	defer g.mu.Unlock()
	if token < g.seen {
		http.Error(w, (&StaleError{Token: token, Seen: g.seen}).Error(), http.StatusPreconditionFailed)
		return
	}
	g.seen = token
	g.Next.ServeHTTP(w, r)
}
