package netsim

import (
	"strings"
	"testing"
	"time"
)

func TestPathDelaysAndLanesBypassEachOther(t *testing.T) {
	s, e := setup(Faults{})
	e.got = nil
	e.n.SetPath(Dialler(0), 1, Path{RoundTrip: 100 * time.Millisecond, BytesPerSecond: 1000})
	e.n.Post(0, 1, Bulk, []byte(strings.Repeat("x", 1000)))
	e.n.Post(0, 1, Bulk, []byte("b"))
	e.n.Post(0, 1, Control, []byte("c"))
	start := s.Now()
	for i, want := range []struct {
		frame string
		ms    time.Duration
	}{{"c", 101}, {"x", 1050}, {"b", 1051}} {
		for len(e.got) == i {
			s.Step()
		}
		if took := s.Now() - start; !strings.HasSuffix(e.got[i], want.frame) || took != want.ms*time.Millisecond {
			t.Errorf("%.5s arrives after %v; want %+v", e.got[i], took, want)
		}
	}
}
