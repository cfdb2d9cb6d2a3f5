package main

import (
	"errors"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"dlm/grpcserver"
)

func TestIdle(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	s := launch(t, map[string]string{"DLM_SERVER_IDLE": "true"}, "--data", dir, "--site", "a", "--admin", "127.0.0.1:0")
	s.log.waitFor(t, "idle for maintenance")
	admin := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(s.log.String())
	for path, want := range map[string]int{"/healthz": 200, "/readyz": 503} {
		r, err := http.Get("http://" + admin + path)
		if err != nil {
			t.Fatal(err)
		}
		_ = r.Body.Close()
		if r.StatusCode != want {
			t.Errorf("%s: status %d, want %d", path, r.StatusCode, want)
		}
	}
	s.stop()
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("an idle server has touched the data directory: %v", err)
	}
}

func TestLingerFor(t *testing.T) {
	err := lingering{limit: time.Nanosecond}.wait(t.Context(), slog.New(slog.DiscardHandler))
	if !errors.Is(err, grpcserver.ErrRestart) {
		t.Errorf("got %v, want a restart", err)
	}
	if code, _, said := command(nil, "--linger-for", "1m"); code != exitUsage || !strings.Contains(said, "needs --linger") {
		t.Errorf("exit code %d: %s", code, said)
	}
}
