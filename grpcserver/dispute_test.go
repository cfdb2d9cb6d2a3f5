package grpcserver

import (
	"bytes"
	"log/slog"
	"testing"
	"time"
)

// One damaged member is found out by the third one's report, a moment after the first two. That is no dispute, and one that lasts is not told
// every second.
func TestLastingDivergenceIsReported(t *testing.T) {
	var log bytes.Buffer
	var d disputes
	to := slog.New(slog.NewTextHandler(&log, nil))
	lines := func() int { return bytes.Count(log.Bytes(), []byte("level=ERROR")) }
	now := time.Now()
	d.seen(to, now, 7, []uint64{1, 2})
	now = now.Add(time.Hour)
	d.seen(to, now, 9, []uint64{1, 2})
	if lines() != 0 {
		t.Errorf("it is told before all have reported: %s", &log)
	}
	for range 119 {
		now = now.Add(time.Second)
		d.seen(to, now, 11, []uint64{1, 2})
	}
	if lines() != 2 {
		t.Errorf("within two minutes it is told %d times", lines())
	}
}
