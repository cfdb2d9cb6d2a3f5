package recipes

import (
	"context"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"dlm/client"
	"dlm/grpcserver"
	"dlm/test/kit/issuer"
	"dlm/test/kit/ports"
	"dlm/test/kit/rig"
)

// A githubSite is one server with TLS, and a mock of GitHub that it trusts. Their clock stands still, so a
// token expires only when the test says so, however slow the machine is. dlm goes by its own clock, and
// renews a token whenever half its life has passed.
type githubSite struct {
	*site
	t   *testing.T
	ca  string
	env []string // what GitHub gives a job, and DLM_CA
	job issuer.GitHubJob

	mu       sync.Mutex
	now      time.Time
	failures []int          // the statuses of the next responses
	issued   map[string]int // how many tokens each step has got since the last expiry; see stepParameter
}

const (
	audience = "locks.example"
	// stepParameter is a query parameter with which a test can tell one step's requests from the others'.
	stepParameter = "step"
)

func newGitHubSite(t *testing.T, life time.Duration) *githubSite {
	s := &githubSite{t: t, now: time.Now(), issued: map[string]int{}}
	s.job = issuer.GitHubJob{
		Issuer: issuer.New("https://issuer.test"), Subject: "repo:acme/shop", Life: life,
		Now: func() time.Time { return s.now }, // issue holds mu
	}
	endpoint := httptest.NewServer(http.HandlerFunc(s.issue))
	t.Cleanup(endpoint.Close)

	tls := rig.MutualTLSIn(t.TempDir())
	check(t, tls.Issue())
	address := s.serve(tls)
	operator, err := client.Dial(address, tls.ClientOptions()...)
	check(t, err)
	t.Cleanup(operator.Leave)
	check(t, operator.EditRights(t.Context(), func(rules string) (string, error) {
		return rules + "\n@oidc:github:repo:acme/shop acquire,append *\n", nil
	}))

	s.site = &site{cluster: &rig.Cluster{Addresses: []string{address}}, client: operator, bin: t.TempDir()}
	dlm := "#!/bin/sh\nexec '" + programs.Dir(t) + "/dlm' --connect-timeout 5m \"$@\"\n"
	check(t, rig.WriteProgram(filepath.Join(s.bin, "dlm"), []byte(dlm)))
	s.ca = tls.Client.CA
	s.env = append(issuer.GitHubEnvironment(endpoint.URL), "DLM_CA="+s.ca, "GITHUB_REPOSITORY=acme/shop", "GITHUB_RUN_ID="+build)
	return s
}

// serve starts the server in this process, because only there can a test set its clock.
func (s *githubSite) serve(tls *rig.MutualTLS) (address string) {
	t := s.t
	listener, err := ports.Listen()
	check(t, err)
	address = listener.Addr().String()
	ctx, giveUp := context.WithCancelCause(t.Context())
	defer giveUp(nil)
	var bootstrap sync.WaitGroup
	defer bootstrap.Wait()
	bootstrap.Go(func() {
		if err := rig.Bootstrap(ctx, address, tls.ClientOptions()...); err != nil {
			giveUp(err)
		}
	})
	server, err := grpcserver.OpenContext(ctx, grpcserver.Options{
		Listener: listener, Dir: t.TempDir(), SegmentBytes: 1 << 20, Date: s.date,
		TLS: &grpcserver.TLS{Cert: tls.Server.Cert, Key: tls.Server.Key, ClientCA: tls.Server.CA},
		OIDC: grpcserver.OIDC{
			Audience: audience, Transport: s.job.Issuer,
			Issuers: []grpcserver.OIDCIssuer{{Name: "github", URL: s.job.Issuer.URL}},
		},
	})
	check(t, err)
	served := make(chan error, 1)
	go func() { served <- server.Serve() }()
	t.Cleanup(func() {
		server.Stop()
		check(t, <-served)
	})
	return address
}

func (s *githubSite) date() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now
}

func (s *githubSite) issue(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.failures) > 0 {
		w.WriteHeader(s.failures[0])
		s.failures = s.failures[1:]
		return
	}
	s.issued[r.FormValue(stepParameter)]++
	s.job.ServeHTTP(w, r)
}

// expireTokens lets all tokens expire. GitHub answers the next requests with these statuses.
func (s *githubSite) expireTokens(failures ...int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now, s.failures = s.now.Add(s.job.Life), slices.Clone(failures)
	clear(s.issued)
}

// hasRenewed reports whether a step has received a token since the last expiry. It has once it asks again.
func (s *githubSite) hasRenewed(step string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.issued[step] >= 2
}

// admits reports whether a library can start new work with a token file.
func (s *githubSite) admits(tokenFile string) bool {
	c, err := client.Dial(s.addresses(), client.WithTLS(s.ca, "", ""), client.WithTokenFile(tokenFile))
	check(s.t, err)
	defer func() { _ = c.Close() }()
	_, err = c.OpenSession(s.t.Context())
	return err == nil
}
