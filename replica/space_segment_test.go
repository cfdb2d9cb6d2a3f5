package replica

import (
	"testing"

	"dlm/replica/internal/frontend"
)

// The leader admits appends by a member's last report, in which the next segment's space is room.
func TestSegmentWaitsWhileItsSpaceIsPromised(t *testing.T) {
	const reserve, segment = 1000, 400
	for _, c := range []struct {
		hasPeers bool
		free     uint64
		waits    bool
	}{
		{true, reserve + 2*segment, false},
		{true, reserve + 2*segment - 1, true},
		{false, reserve + segment, false},
		{false, reserve + segment - 1, true},
	} {
		n := &Node{cfg: Config{ReserveBytes: reserve}, front: &frontend.Frontend{}, hasPeers: c.hasPeers}
		n.space = spaceState{measured: true, canCut: true, free: c.free, unprepared: segment}
		if got := n.segmentAwaitsSnapshot(); got != c.waits {
			t.Errorf("%+v: the segment waits for a snapshot: %t", c, got)
		}
	}
}
