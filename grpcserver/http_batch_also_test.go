package grpcserver

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func acquireABC(sequence int) fields {
	return op(sequence, "acquire", "lock", "a", "also", []string{"c", "b"})
}

func numberedLocks(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint(prefix, i))
	}
	return names
}

func TestBatchAlsoIsGrantedTogether(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, r *running, u httpUser) {
		var opened struct{ Features []string }
		u.must("/v1/sessions", fields{}).decode(t, &opened)
		if !slices.Contains(opened.Features, "batch_also") {
			t.Errorf("the features are %q", opened.Features)
		}
		held, b := u.holder("b"), u.batcher("group")
		b.expect(acquireABC(1), 202, "")
		u.wantLock("a", "| group")
		u.releaseHold("b", held)
		got := b.poll(0).Results[0].Result
		want := fmt.Sprintf("[{c %d []} {b %d []}]", got.Token+1, got.Token+2)
		if fmt.Sprint(got.Also) != want {
			t.Fatalf("got %+v, want also %s", got, want)
		}
		r.failOver(u)
		if again := b.expect(acquireABC(1), 200, ""); fmt.Sprint(again.Also) != want {
			t.Errorf("the repeat got %+v", again)
		}
		b.expect(op(2, "renew"), 200, "") // discards the result
		if again := b.expect(acquireABC(1), 200, ""); fmt.Sprint(again.Also) != want {
			t.Errorf("without the stored result, the repeat got %+v", again)
		}
		u.must("/v1/locks/c/revoke", fields{"now": true, "all": true})
		rest := b.expect(acquireABC(1), 409, "too_old")
		if rest.Token != got.Token || fmt.Sprint(rest.Also) != fmt.Sprint(got.Also[1:]) {
			t.Errorf("after the loss of one lock, the repeat got %+v", rest)
		}
	})
}

func TestBatchAlsoLeavesNothing(t *testing.T) {
	for name, giveUp := range map[string]func(b *batcher, release func()){
		"cancelled": func(b *batcher, release func()) {
			b.send([]int{1}, op(2, "cancel", "acquire", 1))
			release()
		},
		"dead in the queue": func(_ *batcher, release func()) {
			time.Sleep(time.Minute)
			release()
		},
		"dead after the grant": func(_ *batcher, release func()) {
			release()
			time.Sleep(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
				held, b := u.holder("b"), u.batcher("group")
				b.expect(acquireABC(1), 202, "")
				giveUp(b, func() { u.releaseHold("b", held) })
				for _, lock := range []string{"a", "b", "c"} {
					u.wantLock(lock, "|")
				}
				b.expect(acquireABC(1), 409, "cancelled")
			})
		})
	}
}

func TestBatchAlsoIsBounded(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		b := u.batcher("b")
		for i, weight := range []int{512, 513} {
			names := numberedLocks(fmt.Sprint("pool", i), 2)
			acquire := op(i+1, "acquire", "lock", names[0], "also", names[1:], "mode", "shared", "permits", 600, "weight", weight)
			got, want := b.expect(acquire, 200, ""), []int{512, 0}[i]
			if len(got.Slots) != want || len(got.Also[0].Slots) != want {
				t.Errorf("weight %d: %d and %d slots, want %d", weight, len(got.Slots), len(got.Also[0].Slots), want)
			}
		}
		b.expect(op(3, "acquire", "lock", "a", "also", []string{"a"}), 400, "invalid")
		tooMany := op(4, "acquire", "session", b.handle, "lock", "a", "also", numberedLocks("x", 256))
		u.post("/v1/batch", fields{"client": b.client, "requests": []fields{tooMany}}).want(t, 400, "invalid")

		held := u.holder("a")
		for i, prefix := range []string{"x", "y"} {
			b.expect(op(4+i, "acquire", "lock", "a", "mode", "shared", "also", numberedLocks(prefix, 255)), 202, "")
		}
		u.releaseHold("a", held)
		for after := range uint64(2) {
			if got := b.poll(after).Results; len(got) != 1 || len(got[0].Result.Also) != 255 {
				t.Errorf("poll %d has %d results", after, len(got))
			}
		}
	})
}
