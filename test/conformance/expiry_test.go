package conformance

// Most scenarios of this file have a holder whose JWT has expired. Its lease outlasts them, so only a
// refusal can end its session, and only a new token or a broken connection makes it send anything.

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"dlm/client"
	"dlm/internal/certs"
	"dlm/test/conformance/protocol"
	"dlm/test/kit/issuer"
)

type expiredHolder struct {
	*run
	hold       *hold
	gateway    *gateway
	issuer     *issuer.Issuer
	clusterID  string
	tokenFile  string
	remembered string // the token of its session
}

func (r *run) expiredHolder() *expiredHolder {
	e := &expiredHolder{run: r, tokenFile: filepath.Join(r.tempDir(), "token")}
	e.startCluster()
	p := r.start(r.library)
	expiry := time.Now().Add(r.lease(10 * time.Second)) // a new JVM has yet to load the library
	e.remembered = e.replaceToken("dlm", expiry)
	a := p.direct("holder", "DLM_SERVER="+e.gateway.address, "DLM_TOKEN_FILE="+e.tokenFile)
	e.hold = a.ask(theLock).outcome("", protocol.Refused, protocol.Other)
	r.require(e.hold != nil, staged, "the token expired before the grant")
	r.sleep(time.Until(expiry))
	return e
}

func (e *expiredHolder) startCluster() (caFile string) {
	dir := e.tempDir()
	ca, err := certs.CreateCA(dir, "test", 24*time.Hour)
	e.must(harness, err)
	server, _, err := certs.Issue(dir, certs.Request{Name: "server", Hosts: []string{"127.0.0.1"}, Lifetime: time.Hour})
	e.must(harness, err)
	admin, _, err := certs.Issue(dir, certs.Request{Name: "admin", Lifetime: time.Hour})
	e.must(harness, err)
	mock, issuerCA, stop, err := issuer.Serve(e.tempDir())
	e.must(harness, err)
	e.onExit(stop)
	e.ownCluster(clusterSpec{
		program: e.server, size: 1,
		flags: []string{
			"--tls-cert", server.Cert, "--tls-key", server.Key, "--tls-client-ca", ca.Cert,
			"--oidc-issuer", "ci=" + mock.URL, "--oidc-ca", "ci=" + issuerCA, "--oidc-audience", "dlm",
		},
		options: []client.Option{client.WithTLS(ca.Cert, admin.Cert, admin.Key)},
	})
	ctx, cancel := e.bounded(harness)
	defer cancel()
	first, err := e.cluster.admin.Rights(ctx) // the last release's servers begin without any
	e.must(harness, err)
	e.must(harness, e.cluster.admin.SetRights(ctx, first.GetVersion(), "admin operate\n@oidc:ci:job acquire,append *\n"))
	status, err := e.cluster.admin.Status(ctx)
	e.must(harness, err)
	trusted, err := certs.Open(certs.Files{CA: ca.Cert}, nil)
	e.must(harness, err)
	e.issuer, e.clusterID = mock, fmt.Sprintf("%x", status.GetClusterId())
	e.gateway = e.newGateway(e.cluster.Addresses[0], &tls.Config{RootCAs: trusted.Now().Roots})
	return ca.Cert
}

func (e *expiredHolder) replaceToken(audience string, expiry time.Time) string {
	token := e.issuer.Token("job", audience, time.Now().Add(-time.Hour), expiry)
	e.must(harness, os.WriteFile(e.tokenFile+".new", []byte(token), 0o600))
	e.must(harness, os.Rename(e.tokenFile+".new", e.tokenFile))
	return token
}

// untilRefused waits until the client has acted on a refusal of each token, and still has its lock.
func (e *expiredHolder) untilRefused(by string, tokens ...string) {
	for _, token := range tokens {
		e.until(progress, func() string {
			repeated := e.gateway.refusals(token) >= 2
			e.require(e.hold.held(), result, "the refusal of %s has cost the lock", by)
			return unless(repeated, "the client does not try again after the refusal of %s", by)
		})
	}
}

// expiredAndRefused gives the holder each refusal that says nothing about its session.
func expiredAndRefused(r *run) {
	e := r.expiredHolder()
	unmarked := tokenRefusal{cluster: e.clusterID}
	marked := tokenRefusal{cluster: e.clusterID, marked: true}
	foreign := tokenRefusal{cluster: "0123", marked: true}
	var next string
	for _, step := range []struct {
		by               string
		remembered, next tokenRefusal
	}{
		{"a follower or deposed leader", unmarked, unmarked},
		{"a leader that marks another token", unmarked, marked},
		{"a proxy", tokenRefusal{}, tokenRefusal{}},
		{"another cluster", foreign, foreign},
	} {
		e.gateway.begin(r.ctx, func(token string) tokenRefusal {
			if token == e.remembered {
				return step.remembered
			}
			return step.next
		})
		if next == "" {
			next = e.replaceToken("dlm", time.Now().Add(-time.Minute))
		}
		e.untilRefused(step.by, next, e.remembered)
	}
	e.gateway.begin(r.ctx, nil)
	e.hold.finish()
}

// expiredAndRevoked ends the session while its holder is cut off. The holder also has a token that no
// server has accepted, which needs no mark.
func expiredAndRevoked(r *run) {
	const admittedFor = 5 * time.Second // a server lets a token in for this long without another look
	e := r.expiredHolder()
	e.gateway.begin(r.ctx, func(string) tokenRefusal { return tokenRefusal{cluster: e.clusterID} })
	r.sleep(admittedFor)
	ctx, cancel := r.bounded(harness)
	defer cancel()
	r.must(harness, r.cluster.admin.RevokeSession(ctx, r.sessionOf(e.hold), client.RevokeNow()))
	e.gateway.begin(r.ctx, nil)
	e.replaceToken("another-service", time.Now().Add(time.Hour))
	r.until(result, func() string { return unless(!e.hold.held(), "the holder works on after its session has ended") })
	e.hold.send("lost").ok()
	e.hold.send("release").expect(protocol.Lost)
}

// expiredAndInDoubt has the holder present a new token, which the session may therefore remember. The
// mark on its earlier token is then not enough.
func expiredAndInDoubt(r *run) {
	e := r.expiredHolder()
	next := e.presentNewToken()
	e.gateway.begin(r.ctx, func(token string) tokenRefusal {
		return tokenRefusal{cluster: e.clusterID, marked: token == e.remembered}
	})
	e.untilRefused("a leader that marks only the earlier token", next, e.remembered)
	e.gateway.begin(r.ctx, nil)
	e.hold.finish()
}

// presentNewToken loses the responses to it over HTTP. A stream carries no request before its hello,
// so there the token has to reach the server.
func (e *expiredHolder) presentNewToken() string {
	if !e.library.has(speaksHTTP) {
		next := e.replaceToken("dlm", time.Now().Add(time.Hour))
		e.hold.actor.acquire(request{Lock: "later"}).release()
		return next
	}
	e.gateway.begin(e.ctx, func(string) tokenRefusal { return tokenRefusal{lost: true} })
	next := e.replaceToken("dlm", time.Now().Add(time.Hour))
	e.untilRefused("a broken connection", next)
	return next
}

// expiryField refuses a worker's token. The worker must outlast each refusal whose field says that the
// token has expired, and one of a server without that field. It must end when only the words say so.
func expiryField(r *run) {
	const token, final = "dlm_worker", expiryMessage + " (but that is not the cause)"
	tokenFile := filepath.Join(r.tempDir(), "token")
	r.must(harness, os.WriteFile(tokenFile, []byte(token), 0o600))
	g := r.newGateway("", nil)
	refuseWith := func(f tokenRefusal) {
		f.cluster = "0123"
		g.begin(r.ctx, func(string) tokenRefusal { return f })
	}
	curable := []tokenRefusal{{message: "other words", expired: new(true)}, {}}
	refuseWith(curable[0])

	p := r.start(r.library)
	a := p.direct("worker", "DLM_SERVER="+g.address, "DLM_TOKEN_FILE="+tokenFile)
	divide := protocol.Command{Op: "divide", Client: a.id, File: filepath.Join(r.tempDir(), "work"), Text: "worker"}
	divide.Request = request{Lock: r.prefix + "fleet", Permits: 1, TTL: forever.Seconds()}
	ended := p.send(protocol.Command{Op: "divided", Hold: p.send(divide).ok().ID})
	for _, f := range curable {
		refuseWith(f)
		r.until(progress, func() string {
			r.require(len(ended.replies) == 0, result, "the worker has ended because of an expired token")
			return unless(g.refusals(token) >= 3, "the worker does not try again")
		})
	}
	refuseWith(tokenRefusal{message: final, expired: new(false)})
	got := ended.expect(protocol.Refused)
	r.require(strings.Contains(got.Message, final), result, "the worker has ended with an earlier refusal: %s", got.Message)
}
