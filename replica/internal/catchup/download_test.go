package catchup

import (
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// The leader repeats its notice with every tick, which is less than a round trip to a distant source.
func TestNoticeRestartsOnlyAStalledDownload(t *testing.T) {
	var d Download
	notice := &dlmv1.PeerBehind{First: 100, Source: 2}
	if !d.Begin(0, 1, notice) || len(d.Poll(0)) != 1 {
		t.Fatal("the download does not begin")
	}
	if d.Begin(Timeout/2, 1, notice) {
		t.Error("it starts over while the first piece may be on its way")
	}
	if !d.Begin(Timeout, 1, notice) {
		t.Error("it waits for a silent source beyond the timeout")
	}
}
