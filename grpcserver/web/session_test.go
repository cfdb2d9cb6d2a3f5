package web

import (
	"context"
	"net/http/httptest"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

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
