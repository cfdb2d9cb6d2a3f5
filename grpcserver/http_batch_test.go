package grpcserver

import (
	"net/http"
	"strings"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

type batchResult struct {
	Status        int
	Reason        string
	Token, Offset uint64
	Slots         []uint64
	HeldMS        int64 `json:"held_ms"`
	LimitMS       int64 `json:"limit_ms"`
	DeadlineMS    int64 `json:"deadline_ms"`
	StampMS       int64 `json:"stamp_ms"`
	DriftPPM      int64 `json:"drift_ppm"`
	MayIdle       bool  `json:"may_idle"`
	Lost          []struct{ Token uint64 }
	Also          []struct {
		Lock  string
		Token uint64
		Slots []uint64
	}
}

type polled struct {
	Ended   bool
	Results []struct {
		Sequence uint64
		Result   batchResult
	}
}

// batcher is a client with one session, which it uses in batches.
type batcher struct {
	httpUser
	client, handle, mailbox string
}

func (u httpUser) batcher(label string) *batcher {
	handle := u.must("/v1/sessions", fields{"ttl": "1h", "label": label}).Session
	return &batcher{httpUser: u, client: label + strings.Repeat("-", 16), handle: handle}
}

func op(sequence int, kind string, more ...any) fields {
	in := fields{"sequence": sequence, "op": kind}
	for i := 0; i < len(more); i += 2 {
		in[more[i].(string)] = more[i+1]
	}
	return in
}

func (b *batcher) send(awaited []int, requests ...fields) []batchResult {
	b.t.Helper()
	for _, r := range requests {
		r["session"] = b.handle
	}
	var out struct {
		Mailbox string
		Results []batchResult
	}
	in := fields{"client": b.client, "requests": requests, "awaited": []fields{{"session": b.handle, "sequences": awaited}}}
	b.must("/v1/batch", in).decode(b.t, &out)
	b.mailbox = out.Mailbox
	return out.Results
}

func (b *batcher) expect(request fields, status int, reason string) batchResult {
	b.t.Helper()
	got := b.send(nil, request)[0]
	if got.Status != status || got.Reason != reason {
		b.t.Fatalf("%v: got %+v, want %d %s", request, got, status, reason)
	}
	return got
}

func (b *batcher) pollOf(after uint64) fields {
	return fields{"client": b.client, "mailbox": b.mailbox, "after": after, "poll": 60}
}

func (b *batcher) poll(after uint64) (out polled) {
	b.t.Helper()
	b.must("/v1/batch/poll", b.pollOf(after)).decode(b.t, &out)
	return out
}

func (u httpUser) releaseHold(lock string, held said) {
	u.must("/v1/locks/"+lock+"/release", held.with(fields{"token": held.Token}))
}

func TestBatchKeepsAwaitedResults(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, r *running, u httpUser) {
		b := u.batcher("b")
		got := b.send(nil, op(1, "acquire", "lock", "a", "hold_limit", 101), op(2, "renew"))
		if got[0].LimitMS != 100_000 || got[1].HeldMS != 3_564_356 { // both divided by rho
			t.Fatalf("got %+v", got)
		}
		write := op(3, "append", "file", "f", "lock", "a", "token", got[0].Token, "base64", "eA==")
		b.send([]int{3}, op(4, "renew")) // it overtakes the append
		b.expect(write, 200, "")
		b.send([]int{3}, op(5, "renew"))
		r.failOver(u)
		if again := b.expect(write, 200, ""); again.Offset != 0 {
			t.Errorf("the repeat appended at %d", again.Offset)
		}
		b.expect(op(6, "renew"), 200, "")
		b.expect(write, 409, "too_old")

		u.must("/v1/locks/a/revoke", fields{})
		if lost := b.expect(op(7, "renew"), 200, "").Lost; len(lost) != 1 || lost[0].Token != got[0].Token {
			t.Errorf("the renewal lists %+v as lost", lost)
		}
	})
}

func TestBatchSetsAValue(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		b := u.batcher("b")
		token := b.expect(op(1, "acquire", "lock", "a", "value", "first"), 200, "").Token
		b.expect(op(2, "set_value", "lock", "a", "token", token, "value", "second"), 200, "")
		b.expect(op(3, "set_value", "lock", "a", "token", token-1, "value", "third"), 410, "stale_token")
		if body := u.get("/v1/locks/a").body; !strings.Contains(body, `"value":"second"`) {
			t.Errorf("the lock is %s", body)
		}
	})
}

func TestHTTPSaysWhetherASessionMayIdle(t *testing.T) {
	s := start(t, Options{Dir: t.TempDir(), Limits: &dlmv1.Limits{Sessions: 4}})
	defer s.stop()
	u := s.httpUser()
	b := u.batcher("b")
	if opened := u.must("/v1/sessions", fields{}); !opened.MayIdle {
		t.Errorf("with half of the sessions open, got %s", opened.body)
	}
	if got := b.expect(op(1, "renew"), http.StatusOK, ""); !got.MayIdle {
		t.Errorf("with half of the sessions open, got %+v", got)
	}
	if opened := u.must("/v1/sessions", fields{}); strings.Contains(opened.body, "may_idle") {
		t.Errorf("with more than half of the sessions open, got %s", opened.body)
	}
	if got := b.expect(op(2, "renew"), http.StatusOK, ""); got.MayIdle {
		t.Errorf("with more than half of the sessions open, got %+v", got)
	}
}

func TestBatchWaiterKeepsItsPlaceInAFailover(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, r *running, u httpUser) {
		held, first, second := u.holder("a"), u.batcher("first"), u.batcher("second")
		acquire := op(1, "acquire", "lock", "a")
		first.expect(acquire, 202, "")
		second.expect(acquire, 202, "")
		r.failOver(u)
		time.Sleep(time.Minute)
		if !first.poll(0).Ended {
			t.Fatal("the mailbox has survived")
		}
		first.expect(acquire, 202, "")
		u.wantLock("a", "holder | first second")
		u.releaseHold("a", held)
		for range 2 { // the first response is lost
			if got := first.poll(0); len(got.Results) != 1 || got.Results[0].Result.Token <= held.Token {
				t.Fatalf("got %+v", got)
			}
		}
		if got := first.poll(1); len(got.Results) != 0 || got.Ended {
			t.Fatalf("after the acknowledgement, got %+v", got)
		}
	})
}

func TestBatchPassesOverADeadWaiter(t *testing.T) {
	for name, releaseAfter := range map[string]time.Duration{"queued": 3 * time.Second, "granted": time.Second} {
		t.Run(name, func(t *testing.T) {
			inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
				held, dead, alive := u.holder("a"), u.batcher("dead"), u.batcher("alive")
				acquire := op(1, "acquire", "lock", "a")
				dead.expect(acquire, 202, "")
				alive.expect(acquire, 202, "")
				u.begin("/v1/batch/poll", dead.pollOf(0)).hangUp()
				time.Sleep(releaseAfter)
				u.releaseHold("a", held)
				time.Sleep(4*time.Second - releaseAfter)
				u.wantLock("a", "alive |")
				dead.expect(acquire, 409, "cancelled")
			})
		})
	}
}

// However the client may have learned of a grant, its silence must not release the lock.
func TestBatchNeverAbandonsAToldGrant(t *testing.T) {
	acquire := op(1, "acquire", "lock", "a")
	for name, learn := range map[string]func(*running, *batcher){
		"poll":   func(_ *running, b *batcher) { b.poll(0) },
		"repeat": func(_ *running, b *batcher) { b.expect(acquire, 200, "") },
		"repeat under the next leader": func(r *running, b *batcher) {
			r.failOver(b.httpUser)
			b.expect(acquire, 200, "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			inHTTPWorld(t, func(t *testing.T, r *running, u httpUser) {
				held, b := u.holder("a"), u.batcher("b")
				b.expect(acquire, 202, "")
				u.releaseHold("a", held)
				learn(r, b)
				time.Sleep(time.Minute)
				u.wantLock("a", "b |")
			})
		})
	}
}

func TestBatchRefusesMistakes(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		b := u.batcher("b")
		good := op(1, "acquire", "lock", "a", "session", b.handle)
		for want, in := range map[string]fields{
			"16 to 64 bytes":        {"client": "short", "requests": []fields{good}},
			"the limit is 256":      {"client": b.client, "requests": make([]fields, 257)},
			"request 1: op must be": {"client": b.client, "requests": []fields{good, op(2, "abandon", "session", b.handle)}},
			"starts at 1":           {"client": b.client, "requests": []fields{good, op(0, "renew", "session", b.handle)}},
			"more than 4096":        {"client": b.client, "requests": []fields{good}, "awaited": []fields{{"sequences": make([]int, 4097)}}},
		} {
			if got := u.post("/v1/batch", in).want(t, http.StatusBadRequest, "invalid"); !strings.Contains(got.Message, want) {
				t.Errorf("got %q, want %q", got.Message, want)
			}
		}
		u.wantLock("a", "|")
		u.post("/v1/batch/poll", fields{"client": b.client, "poll": 61}).want(t, http.StatusBadRequest, "invalid")
	})
}
