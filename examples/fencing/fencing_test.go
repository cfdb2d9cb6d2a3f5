package fencing

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"dlm/client"
	"dlm/grpcserver"
)

// tokens are what two holders of one lock were given, one after the other, by a real server.
func tokens(t *testing.T) (older, newer uint64) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s, err := grpcserver.Open(grpcserver.Options{Dir: t.TempDir(), Listener: l, SegmentBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Serve() }()
	defer s.Stop()
	c, err := client.Dial(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, token := range []*uint64{&older, &newer} {
		session, err := c.OpenSession(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		lock, err := session.Lock(t.Context(), "resource")
		if err != nil {
			t.Fatal(err)
		}
		*token = lock.Token()
		if err := lock.Unlock(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	return older, newer
}

// resource is something of yours that can be written and read under a token.
type resource struct {
	write func(token uint64, what string) error
	read  func(token uint64) (string, error)
}

func (r resource) expect(t *testing.T, token uint64, want string) {
	t.Helper()
	got, err := r.read(token)
	if got != want || err != nil {
		t.Errorf("token %d reads %q (%v), want %q", token, got, err, want)
	}
}

func isStale(err error) bool { return errors.As(err, new(*StaleError)) }

func resources(t *testing.T) map[string]resource {
	return map[string]resource{"sql": inSQL(t), "http": overHTTP(t), "object store": inBucket(t), "file": inFile(t)}
}

// The story of every resource: the newer holder was there, the older comes back, and is refused.
func TestStaleTokensAreRefused(t *testing.T) {
	older, newer := tokens(t)
	if older >= newer {
		t.Fatalf("tokens %d, then %d", older, newer)
	}
	for name, r := range resources(t) {
		t.Run(name, func(t *testing.T) {
			for _, step := range []struct {
				token uint64
				what  string
				fine  bool
			}{
				{older, "100", true}, {older, "101", true}, {newer, "200", true}, {older, "102", false}, {newer, "201", true},
			} {
				err := r.write(step.token, step.what)
				var stale *StaleError
				if step.fine && err != nil || !step.fine && !errors.As(err, &stale) {
					t.Errorf("writing %s under %d: %v", step.what, step.token, err)
				}
			}
			r.expect(t, newer, "201")
		})
	}
}

// A paused holder resumes between its successor's read and write. If its write were accepted, the
// successor would overwrite it.
func TestReadRejectsEarlierHolders(t *testing.T) {
	older, newer := tokens(t)
	for name, r := range resources(t) {
		t.Run(name, func(t *testing.T) {
			if err := r.write(older, "100"); err != nil {
				t.Fatal(err)
			}
			r.expect(t, older, "100")
			r.expect(t, newer, "100")
			if err := r.write(older, "110"); !isStale(err) {
				t.Errorf("the paused holder's write: %v", err)
			}
			if _, err := r.read(older); !isStale(err) {
				t.Errorf("the paused holder's read: %v", err)
			}
			if err := r.write(newer, "101"); err != nil {
				t.Fatal(err)
			}
			r.expect(t, newer, "101")
		})
	}
}

// A holder that has found nothing can rely on that too.
func TestReadOfNothingRejectsEarlierHolders(t *testing.T) {
	for name, r := range map[string]resource{"object store": inBucket(t), "file": inFile(t)} {
		got, err := r.read(2)
		if got != "" || err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: read %q (%v)", name, got, err)
		}
		if err := r.write(1, "110"); !isStale(err) {
			t.Errorf("%s: the paused holder's write: %v", name, err)
		}
	}
}

// The earlier holder has passed the check, and its conditional write arrives after the successor's
// read, which changed no data.
func TestDelayedPutIsRejected(t *testing.T) {
	m := &memory{}
	if err := PutFenced(t.Context(), m, "key", 1, []byte("100")); err != nil {
		t.Fatal(err)
	}
	_, etag, _ := m.Get(t.Context(), "key")
	if _, err := GetFenced(t.Context(), m, "key", 2); err != nil {
		t.Fatal(err)
	}
	if err := m.Put(t.Context(), "key", etag, []byte("1\n110")); !errors.Is(err, ErrChanged) {
		t.Errorf("the delayed write: %v", err)
	}
}

// Many writers at once: what remains was written under the highest token.
func TestTheHighestTokenRemains(t *testing.T) {
	for name, r := range resources(t) {
		t.Run(name, func(t *testing.T) {
			var all sync.WaitGroup
			for token := uint64(1); token <= 20; token++ {
				all.Go(func() {
					var stale *StaleError
					if err := r.write(token, strconv.FormatUint(token, 10)); err != nil && !errors.As(err, &stale) {
						t.Error(err)
					}
				})
			}
			all.Wait()
			r.expect(t, 20, "20")
		})
	}
}

func inSQL(t *testing.T) resource {
	db, err := sql.Open("sqlite", filepath.Join(t.TempDir(), "db")+"?_pragma=busy_timeout(20000)")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	for _, q := range []string{Schema, `INSERT INTO account (id, balance) VALUES (1, 0)`} {
		if _, err := db.Exec(q); err != nil {
			t.Fatal(err)
		}
	}
	return resource{
		write: func(token uint64, what string) error {
			n, err := strconv.ParseInt(what, 10, 64)
			if err != nil {
				return err
			}
			return SetBalance(context.Background(), db, 1, n, token)
		},
		read: func(token uint64) (string, error) {
			n, err := Balance(context.Background(), db, 1, token)
			return strconv.FormatInt(n, 10), err
		},
	}
}

func overHTTP(t *testing.T) resource {
	var holds []byte
	s := httptest.NewServer(&Guard{Next: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			holds, _ = io.ReadAll(r.Body)
		}
		_, _ = w.Write(holds)
	})})
	t.Cleanup(s.Close)
	if r, err := http.Post(s.URL, "", nil); err != nil || r.StatusCode != http.StatusBadRequest {
		t.Errorf("without a token: %v, %v", r, err)
	}
	call := func(method string, token uint64, what string) (string, error) {
		r, err := http.NewRequest(method, s.URL, strings.NewReader(what))
		if err != nil {
			return "", err
		}
		r.Header.Set(Header, strconv.FormatUint(token, 10))
		got, err := http.DefaultClient.Do(r)
		if err != nil {
			return "", err
		}
		defer got.Body.Close()
		if got.StatusCode == http.StatusPreconditionFailed {
			return "", &StaleError{Token: token}
		}
		body, err := io.ReadAll(got.Body)
		return string(body), err
	}
	return resource{
		write: func(token uint64, what string) error {
			_, err := call(http.MethodPut, token, what)
			return err
		},
		read: func(token uint64) (string, error) { return call(http.MethodGet, token, "") },
	}
}

// memory is a Bucket with one object, whose ETag is a hash of its content. Its writers meet between
// Get and Put.
type memory struct {
	mu      sync.Mutex
	etag    string
	content []byte
}

func (m *memory) Get(context.Context, string) ([]byte, string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	defer time.Sleep(time.Millisecond)
	return m.content, m.etag, nil
}

func (m *memory) Put(_ context.Context, _, etag string, content []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if etag != m.etag {
		return ErrChanged
	}
	m.etag, m.content = fmt.Sprintf("%x", sha256.Sum256(content)), content
	return nil
}

func inBucket(*testing.T) resource {
	m := &memory{}
	return resource{
		write: func(token uint64, what string) error {
			return PutFenced(context.Background(), m, "key", token, []byte(what))
		},
		read: func(token uint64) (string, error) {
			data, err := GetFenced(context.Background(), m, "key", token)
			return string(data), err
		},
	}
}

func inFile(t *testing.T) resource {
	path := filepath.Join(t.TempDir(), "file")
	return resource{
		write: func(token uint64, what string) error { return WriteFile(path, token, []byte(what)) },
		read: func(token uint64) (string, error) {
			data, err := ReadFile(path, token)
			return string(data), err
		},
	}
}
