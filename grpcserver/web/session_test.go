package web

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

const smallWindow = 8

// windowed is a lock table that knows only the window of one session.
type windowed struct {
	deaf
	highest  uint64
	seen     map[uint64]bool
	executed int // requests that were not replays
	overtake int // how many requests are still to be overtaken by a whole window
	full     bool
	revoked  bool
}

func (w *windowed) Call(_ context.Context, r *dlmv1.Request) (*dlmv1.Answer, error) {
	w.calls++
	n := r.GetSequence()
	switch {
	case r.GetAttach() != nil:
		return &dlmv1.Answer{NextSequence: w.highest + 1, Limit: smallWindow}, nil
	case w.full || n > w.highest+smallWindow:
		return nil, told(dlmv1.Reason_REASON_WINDOW_FULL, "", 0, 0)
	case w.revoked && r.GetClose() == nil:
		return nil, told(dlmv1.Reason_REASON_SESSION_REVOKED, "", 0, 0)
	case w.overtake > 0:
		w.overtake--
		w.highest = n + smallWindow
		return nil, told(dlmv1.Reason_REASON_TOO_OLD, "", 0, 0)
	}
	if !w.seen[n] && r.GetKeepAlive() == nil {
		w.executed++
	}
	w.seen[n], w.highest = true, max(w.highest, n)
	return &dlmv1.Answer{}, nil
}

// handler returns a handler that has drawn some numbers which the table has not seen.
func (w *windowed) handler(t *testing.T, s session, unseen int) (h *Handler, drawn []uint64) {
	w.seen = map[uint64]bool{}
	h = New(Options{Calls: w, Clock: func() time.Duration { return 0 }, Log: slog.New(slog.DiscardHandler)})
	for range unseen {
		n, _, err := h.numbers.next(t.Context(), h, s)
		if err != nil {
			t.Fatal(err)
		}
		drawn = append(drawn, n)
	}
	return h, drawn
}

// Two equal requests both take effect, although one is delayed while the other is too far ahead.
func TestNumberIsNotGivenOutTwice(t *testing.T) {
	w, s := &windowed{}, session{id: 1}
	h, drawn := w.handler(t, s, 3*smallWindow)
	if _, _, err := h.send(t.Context(), s, releaseOf("l", 1, 0)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := h.sendAs(t.Context(), s, releaseOf("l", 1, 0), drawn[0]); err != nil {
		t.Fatal(err)
	}
	if w.executed != 2 {
		t.Errorf("%d of 2 requests took effect", w.executed)
	}
}

func TestSendInCrowdedWindow(t *testing.T) {
	release := func() *dlmv1.Request { return releaseOf("l", 1, 0) }
	for _, c := range []struct {
		name     string
		table    windowed
		unseen   int
		request  *dlmv1.Request
		want     dlmv1.Reason
		maxCalls int
	}{
		{"overtaken again and again", windowed{overtake: 20}, 0, release(), dlmv1.Reason_REASON_OK, 42},
		{"cancel of a forgotten acquire", windowed{overtake: 20}, 0, cancelOf(1), dlmv1.Reason_REASON_TOO_OLD, 16},
		{"full window", windowed{full: true}, 0, release(), dlmv1.Reason_REASON_WINDOW_FULL, 5},
		{"revoked, far ahead", windowed{revoked: true}, 50, release(), dlmv1.Reason_REASON_SESSION_REVOKED, 6},
		{"close when revoked, far ahead", windowed{revoked: true}, 50, closeRequest(), dlmv1.Reason_REASON_OK, 6},
	} {
		s := session{id: 1}
		h, _ := c.table.handler(t, s, c.unseen)
		got := dlmv1.Reason_REASON_OK
		if _, _, err := h.send(t.Context(), s, c.request); err != nil {
			got = failureOf(err).kind
		}
		if got != c.want || c.table.calls > c.maxCalls {
			t.Errorf("%s: %v after %d calls, want %v after at most %d", c.name, got, c.table.calls, c.want, c.maxCalls)
		}
	}
}

// labelled is a lock table that limits the length of labels.
type labelled struct {
	deaf
	limit int
	label string
}

func (l *labelled) Call(ctx context.Context, r *dlmv1.Request) (*dlmv1.Answer, error) {
	if open := r.GetOpen(); open != nil {
		if len(open.GetLabel()) > l.limit {
			return nil, told(dlmv1.Reason_REASON_INVALID, "the label is too long", 0, uint64(l.limit))
		}
		l.label = open.GetLabel()
	}
	return l.deaf.Call(ctx, r)
}

func TestDefaultLabel(t *testing.T) {
	for _, c := range []struct {
		own       string
		forwarded bool
		limit     int
		want      string // "" for a refusal
	}{
		{"", false, 256, "curl/8.5 192.0.2.1"},
		{"", true, 256, "curl/8.5 via 192.0.2.1"},
		{"", false, 4, "curl"},
		{"mine", false, 4, "mine"},
		{"mine", false, 3, ""},
	} {
		table := &labelled{limit: c.limit}
		h := New(Options{
			Calls: table, Clock: func() time.Duration { return 0 },
			Forwarded: func(context.Context) bool { return c.forwarded },
		})
		r := httptest.NewRequest(post, "/v1/sessions", nil)
		r.Header.Set("User-Agent", "curl/8.5 (Linux)")
		_, _, err := h.open(&call{Context: t.Context(), http: r}, nil, c.own, forCaller)
		if table.label != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%+v: got the label %q and %v", c, table.label, err)
		}
	}
}
