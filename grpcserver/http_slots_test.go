package grpcserver

import (
	"net/http"
	"slices"
	"testing"
)

// slotted is a response, or a part of one, that names slots.
type slotted struct {
	Slots         []uint64
	Also, Holders []slotted
}

func (s said) slotted(t *testing.T) (out slotted) {
	s.decode(t, &out)
	return out
}

func wantSlots(t *testing.T, got []uint64, want ...uint64) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("the slots are %v, want %v", got, want)
	}
}

func TestHTTPSlots(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		first := u.must("/v1/locks/a/acquire", fields{"mode": "shared", "permits": 4})
		wantSlots(t, first.slotted(t).Slots, 0)

		in := u.session("me").with(fields{"mode": "shared", "permits": 4, "weight": 2, "also": []string{"b"}})
		granted := u.must("/v1/locks/a/acquire", in)
		again := u.post("/v1/locks/a/acquire", in).want(t, http.StatusConflict, "already_held")
		for _, got := range []slotted{granted.slotted(t), again.slotted(t)} {
			wantSlots(t, got.Slots, 1, 2)
			wantSlots(t, got.Also[0].Slots, 0, 1)
		}

		b := u.batcher("b")
		wantSlots(t, b.expect(op(1, "acquire", "lock", "b", "mode", "shared", "permits", 4), 200, "").Slots, 2)
		b.expect(op(2, "acquire", "lock", "a", "mode", "shared", "permits", 4, "weight", 2), 202, "")
		u.releaseHold("a", first)
		wantSlots(t, b.poll(0).Results[0].Result.Slots, 0, 3)

		holders := u.get("/v1/locks/a").slotted(t).Holders
		wantSlots(t, holders[0].Slots, 1, 2)
		wantSlots(t, holders[1].Slots, 0, 3)
	})
}

func TestHTTPOmitsTheSlotsOfAHugeWeight(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		acquire := func(weight uint64) []uint64 {
			return u.must("/v1/locks/a/acquire", fields{"mode": "shared", "permits": 1 << 62, "weight": weight}).slotted(t).Slots
		}
		if got := len(acquire(1024)); got != 1024 {
			t.Errorf("a weight of 1024 has %d slots", got)
		}
		wantSlots(t, acquire(1025))
		wantSlots(t, acquire(1<<61))
		wantSlots(t, acquire(1), 1024+1025+1<<61)
	})
}
