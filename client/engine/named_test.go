package engine

import (
	"errors"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// A leader of release 0.10 takes a comparison for a syntax error.
func TestOlderLeaderLacksComparisons(t *testing.T) {
	for _, c := range []struct {
		selector string
		version  uint64
		want     error
	}{
		{"version>=13", dlmv1.NamedSlotsVersion, ErrUnsupported},
		{"version>=13", dlmv1.ComparisonsVersion, ErrInvalid},
		{"note=a<b", dlmv1.NamedSlotsVersion, ErrInvalid},
	} {
		s := newScript(t, Config{})
		session := s.open()
		s.e.batchVersion = c.version
		s.e.Lock(s.now, 0, session, &dlmv1.Acquire{Lock: "a", Mode: dlmv1.Mode_MODE_SHARED, Pool: true, Selector: c.selector})
		s.logged(session, s.requests()[0], &dlmv1.Answer{Reason: dlmv1.Reason_REASON_INVALID})
		s.wantNoRequests()
		if len(s.fx.Done) != 1 || !errors.Is(s.fx.Done[0].Err, c.want) {
			t.Errorf("%q in version %d: got %+v, want %v", c.selector, c.version, s.fx.Done, c.want)
		}
	}
}
