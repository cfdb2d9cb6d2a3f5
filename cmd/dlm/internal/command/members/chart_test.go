package members

import (
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"dlm/cmd/dlm/internal/command/members/kubeapi"
)

const (
	notFound  = `{"reason": "NotFound"}`
	forbidden = `{"reason": "Forbidden", "message": "no such permission"}`
)

// fakeKubernetes answers the requests for one path in the namespace "locks".
func fakeKubernetes(t *testing.T, path string, answer func(*http.Request) (int, string)) *kubeapi.Client {
	t.Helper()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != path || r.Header.Get("Authorization") != "Bearer of-the-pod" {
			t.Errorf("unexpected request: %s %s", r.URL, r.Header)
		}
		status, body := answer(r)
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}))
	t.Cleanup(server.Close)
	account := t.TempDir()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, text := range map[string]string{"ca.crt": string(ca), "namespace": "locks", "token": "of-the-pod"} {
		if err := os.WriteFile(filepath.Join(account, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	api, err := kubeapi.New(server.Listener.Addr().String(), account)
	if err != nil {
		t.Fatal(err)
	}
	return api
}

func TestBootstrapOnce(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name              string
		get, patch        int
		body              string // of the answer to the GET
		createErr         error
		creates, recorded bool
		says              string
	}{
		{name: "new", get: 404, body: notFound, patch: 201, creates: true, recorded: true},
		{name: "recorded", get: 200, body: "{}", patch: 200},
		{name: "unreadable", get: 403, body: forbidden, patch: 201, says: "no such permission"},
		{name: "a proxy's 404", get: 404, body: "no route", patch: 201, says: "404"},
		{name: "unwritable", get: 404, body: notFound, patch: 403, says: "403"},
		{name: "no servers", get: 404, body: notFound, patch: 201, createErr: errors.New("down"), creates: true, says: "down"},
	} {
		var recorded atomic.Bool
		api := fakeKubernetes(t, "/api/v1/namespaces/locks/configmaps/record", func(r *http.Request) (int, string) {
			if r.Method == http.MethodGet {
				return c.get, c.body
			}
			recorded.Store(c.patch < 300 && !r.URL.Query().Has("dryRun"))
			return c.patch, "{}"
		})
		created := false
		err := bootstrapOnce(t.Context(), api, "record", func() error { created = true; return c.createErr })
		if created != c.creates || recorded.Load() != c.recorded {
			t.Errorf("%s: created %v, recorded %v", c.name, created, recorded.Load())
		}
		if (err == nil) != (c.says == "") || !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.says)
		}
	}
}
