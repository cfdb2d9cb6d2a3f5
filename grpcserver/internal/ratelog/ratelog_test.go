package ratelog

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestUnauthenticatedClientsCannotFloodTheLog(t *testing.T) {
	var log bytes.Buffer
	var s Limiter
	for range 1000 {
		s.Warn(slog.New(slog.NewTextHandler(&log, nil)), "a stranger")
	}
	if lines := strings.Count(log.String(), "\n"); lines != burst {
		t.Errorf("%d lines", lines)
	}
	s.at = time.Now()
	s.Warn(slog.New(slog.NewTextHandler(&log, nil)), "a stranger")
	if !strings.Contains(log.String(), "not_logged_before=990") {
		t.Error("the others are not counted")
	}
}
