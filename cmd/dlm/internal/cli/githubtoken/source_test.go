package githubtoken

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dlm/cmd/dlm/internal/cli/exit"
	mock "dlm/test/kit/issuer"
)

const life = 5 * time.Minute

// github is a mock of a job's endpoint, in memory and in virtual time.
type github struct {
	t   *testing.T
	job mock.GitHubJob

	mu       sync.Mutex
	requests int
	delay    time.Duration
	respond  http.HandlerFunc // replaces job
}

// onGitHub runs a test in virtual time. The issuer's clock is a day behind.
func onGitHub(t *testing.T, test func(t *testing.T, g *github)) {
	t.Setenv("RUNNER_TEMP", t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		now := func() time.Time { return time.Now().Add(-24 * time.Hour) }
		job := mock.GitHubJob{Issuer: mock.New("https://issuer.test"), Subject: "job", Life: life, Now: now}
		test(t, &github{t: t, job: job})
	})
}

func (g *github) RoundTrip(r *http.Request) (*http.Response, error) {
	g.mu.Lock()
	g.requests++
	delay, respond := g.delay, g.respond
	g.mu.Unlock()
	select {
	case <-time.After(delay):
	case <-r.Context().Done():
		return nil, fmt.Errorf("%s: %w", r.Header.Get("Authorization"), r.Context().Err())
	case <-g.t.Context().Done():
		return nil, context.Canceled
	}
	if respond == nil {
		respond = g.job.ServeHTTP
	}
	w := httptest.NewRecorder()
	respond(w, r)
	return w.Result(), nil
}

func (g *github) set(delay time.Duration, respond http.HandlerFunc) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.delay, g.respond, g.requests = delay, respond, 0
}

// count returns the number of requests since the last call of set.
func (g *github) count() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.requests
}

func (g *github) source(jobFile string) *Source {
	s := New("a b&c", jobFile)
	s.issuer = issuer{url: "https://job.test/?api-version=2.0", requestToken: mock.RequestToken, transport: g}
	g.t.Cleanup(func() { close(s.stop) })
	return s
}

// keep returns a source that has a token, its file, and a channel with that file's warnings.
func (g *github) keep(jobFile string) (*Source, *File, chan error) {
	g.t.Helper()
	s, warnings := g.source(jobFile), make(chan error, 100)
	if err := await(s, time.Minute); err != nil {
		g.t.Fatal(err)
	}
	f, err := s.Keep(func(err error) { warnings <- err })
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(f.Remove)
	return s, f, warnings
}

func await(s *Source, patience time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return s.Await(ctx)
}

// answers responds with a status and a body that repeats the request's token.
func answers(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", "https://elsewhere.test/")
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"value": %q}`, r.Header.Get("Authorization"))
	}
}

// staysValid requires that a file has a token which the issuer's clock accepts, for some time.
func (g *github) staysValid(f *File, span time.Duration) {
	g.t.Helper()
	const step = 10 * time.Second
	for passed := time.Duration(0); passed < span; passed += step {
		time.Sleep(step)
		synctest.Wait()
		if c, _ := claimsOf(readFile(f.Path()).text); !g.job.Now().Before(c.expiry()) {
			g.t.Fatalf("after %s, the file has no valid token", passed+step)
		}
	}
}

func TestFileStaysFresh(t *testing.T) {
	for _, delay := range []time.Duration{0, 15 * time.Second} {
		onGitHub(t, func(t *testing.T, g *github) {
			g.set(delay, nil)
			_, f, _ := g.keep("")
			g.staysValid(f, 10*life)
			if n := g.count(); n > 21 {
				t.Errorf("with a delay of %s, ten lives of a token took %d requests", delay, n)
			}
		})
	}
}

func TestTokenOutlastsFailuresOfTheIssuer(t *testing.T) {
	for name, fail := range map[string]func(*github){
		"unavailable": func(g *github) { g.set(0, answers(http.StatusServiceUnavailable)) },
		"refusing":    func(g *github) { g.set(0, answers(http.StatusForbidden)) },
		"garbled":     func(g *github) { g.set(0, answers(http.StatusOK)) },
		"silent":      func(g *github) { g.set(time.Hour, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			onGitHub(t, func(t *testing.T, g *github) {
				s, f, warnings := g.keep("")
				fail(g)
				g.staysValid(f, life-time.Minute)
				if err := await(s, 0); err != nil {
					t.Errorf("the valid token is not used: %v", err)
				}
				g.set(0, nil)
				g.staysValid(f, life)
				if len(warnings) > 0 {
					t.Errorf("a brief failure causes the warning: %v", <-warnings)
				}

				fail(g)
				time.Sleep(4 * life)
				if s.Newest() == "" || readFile(f.Path()).text != s.Newest() {
					t.Error("the expired token is gone, although its sessions need it")
				}
				if n := g.count(); len(warnings) != 1 || n > int(4*life/(maxPause/2)) {
					t.Errorf("a long failure causes %d warnings and %d requests", len(warnings), n)
				}
				g.set(0, nil)
				time.Sleep(requestTimeout + maxPause)
				g.staysValid(f, life)
			})
		})
	}
}

func TestFirstTokenFails(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*github, *issuer)
		code   int
		says   string
	}{
		"elsewhere":     {func(_ *github, i *issuer) { *i = issuer{} }, exit.Usage, "only in a GitHub Actions job"},
		"no permission": {func(_ *github, i *issuer) { *i = issuer{onGitHub: true} }, exit.Usage, "lacks the permission 'id-token: write'"},
		"plaintext":     {func(_ *github, i *issuer) { i.url = "http://job.test/" }, exit.Usage, "not an https URL"},
		"no URL":        {func(_ *github, i *issuer) { i.url = ":" + mock.RequestToken }, exit.Usage, "not an https URL"},
		"refused":       {func(_ *github, i *issuer) { i.requestToken += "x" }, exit.Refused, "job.test answers 401"},
		"redirected":    {func(g *github, _ *issuer) { g.set(0, answers(302)) }, exit.Refused, "answers 302"},
		"throttled":     {func(g *github, _ *issuer) { g.set(0, answers(429)) }, exit.Unreachable, "answers 429"},
		"garbled":       {func(g *github, _ *issuer) { g.set(0, answers(200)) }, exit.Unreachable, "no JWT"},
		"silent":        {func(g *github, _ *issuer) { g.set(time.Hour, nil) }, exit.Unreachable, "no response from job.test"},
	} {
		t.Run(name, func(t *testing.T) {
			onGitHub(t, func(t *testing.T, g *github) {
				s, began := g.source(""), time.Now()
				c.change(g, &s.issuer)
				err := await(s, time.Minute)
				text := fmt.Sprint(err)
				if !errors.Is(err, ErrNoToken) || exit.CodeOf(err) != c.code || !strings.Contains(text, c.says) {
					t.Errorf("got %q with exit code %d, want %q with %d", text, exit.CodeOf(err), c.says, c.code)
				}
				if strings.Contains(text, mock.RequestToken) {
					t.Errorf("the error has the request's token: %s", text)
				}
				if waited := time.Since(began) > 0; waited != (c.code == exit.Unreachable) {
					t.Errorf("the failure came after %s", time.Since(began))
				}
			})
		})
	}
}

func TestAudienceIsEscaped(t *testing.T) {
	onGitHub(t, func(t *testing.T, g *github) {
		g.set(0, func(w http.ResponseWriter, r *http.Request) {
			if got := r.FormValue("audience"); got != "a b&c" {
				t.Errorf("the issuer is asked for the audience %q", got)
			}
			g.job.ServeHTTP(w, r)
		})
		g.keep("")
	})
}

func TestNestedSourceAsksOnlyOnceTheJobHasEnded(t *testing.T) {
	onGitHub(t, func(t *testing.T, g *github) {
		_, outer, _ := g.keep("")
		_, inner, _ := g.keep(outer.Path())
		g.staysValid(inner, 4*life)
		if n := g.count(); n > 9 {
			t.Errorf("four lives of a token took %d requests", n)
		}
		outer.Remove()
		g.staysValid(inner, 4*life)
	})
}

func TestOfferedTokenYieldsToANewOne(t *testing.T) {
	onGitHub(t, func(t *testing.T, g *github) {
		g.set(0, answers(http.StatusServiceUnavailable))
		s := g.source("")
		earlier := g.job.Issuer.Token("job", "a", time.Now(), time.Now().Add(time.Hour))
		s.Offer(earlier)
		if err := await(s, 0); err != nil || s.Newest() != earlier {
			t.Errorf("the offered token is not used: %v", err)
		}
		g.set(0, nil)
		time.Sleep(maxPause)
		s.Offer(earlier)
		if s.Newest() == earlier {
			t.Error("the offered token stays in use")
		}
	})
}

func TestFileIsPrivateAndReplacedWhole(t *testing.T) {
	onGitHub(t, func(t *testing.T, g *github) {
		s, f, _ := g.keep("")
		first, dir := s.Newest(), filepath.Dir(f.Path())
		earlier := filepath.Join(t.TempDir(), "link")
		if err := os.Link(f.Path(), earlier); err != nil {
			t.Fatal(err)
		}
		g.staysValid(f, life)
		if readFile(earlier).text != first {
			t.Error("the file was changed in place")
		}
		for _, path := range []string{f.Path(), dir} {
			if info, err := os.Stat(path); err != nil || info.Mode().Perm()&0o077 != 0 {
				t.Errorf("%s is not private: %v", path, err)
			}
		}
		f.Remove()
		time.Sleep(life)
		if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the directory remains: %v", err)
		}
	})
}
