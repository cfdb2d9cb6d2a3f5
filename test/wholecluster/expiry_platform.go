package wholecluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"time"

	"dlm/grpcserver"
)

const (
	issuerName   = "mock"
	apiServerURL = "https://api.test"
)

// platform says what new JWTs contain, and what a server that starts now accepts. No address or
// audience returns after it was given up.
type platform struct {
	address     string
	audience    string
	oldAudience string // still accepted, unless it is empty
}

func (p platform) audiences() []string {
	if p.oldAudience == "" {
		return []string{p.audience}
	}
	return []string{p.audience, p.oldAudience}
}

func (p platform) discoveryDocument() *http.Response {
	w := httptest.NewRecorder()
	check(json.NewEncoder(w).Encode(map[string]string{"issuer": p.address, "jwks_uri": p.address + "/openid/v1/jwks"}))
	return w.Result()
}

func (p platform) claims(subject string, issued, expires time.Time) map[string]any {
	return map[string]any{
		"iss": p.address, "aud": p.audience, "sub": subject,
		"iat": issued.Unix(), "nbf": issued.Unix(), "exp": expires.Unix(),
	}
}

func (in *signIn) isAPIServer() bool { return in.apiTokenFile != "" }

func (in *signIn) serverOptions(transport http.RoundTripper) grpcserver.OIDC {
	p := in.currentEra().platform
	trusted := grpcserver.OIDCIssuer{Name: issuerName, URL: p.address}
	if in.isAPIServer() {
		trusted.URL, trusted.TokenFile = apiServerURL, in.apiTokenFile
	}
	o := grpcserver.OIDC{Issuers: []grpcserver.OIDCIssuer{trusted}, Transport: transport}
	setAudiences(&o, p.audiences())
	return o
}

// outdatedEverywhere reports whether all servers have given up the audience or address of a JWT.
// They learn an API server's address only with a fetch, so that one is not judged.
func (in *signIn) outdatedEverywhere(token *issuedToken, now era) bool {
	if now.restarting {
		return false
	}
	if !slices.Contains(now.audiences(), token.era.audience) {
		return true
	}
	return !in.isAPIServer() && token.era.address != now.address
}

func (in *signIn) setPlatform(p platform, restarting bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.era.number++
	in.era.platform, in.era.restarting = p, restarting
}

// changePlatform restarts the servers one by one, if they need other flags. Clients may get new
// tokens before the leader accepts them.
func (w *world) changePlatform(s step) {
	in := w.signIn
	now := in.currentEra()
	next := now.platform
	switch s.variant {
	case audienceReplaced:
		next.audience, next.oldAudience = fmt.Sprint("dlm-", now.number), ""
	case audienceAdded:
		next.audience, next.oldAudience = fmt.Sprint("dlm-", now.number), now.audience
	case addressReplaced:
		next.address = fmt.Sprintf("https://issuer-%d.test", now.number)
	}
	if s.variant != addressReplaced || !in.isAPIServer() {
		w.calm()
		in.setPlatform(next, true)
		for _, i := range w.rng.Perm(len(w.fleet)) {
			w.after(0, w.takeDown(w.fleet[i], sigkill))
			w.pause(sec)
			w.calm()
		}
	}
	in.setPlatform(next, false)
	w.pause(s.down)
}
