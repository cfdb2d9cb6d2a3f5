package grpcserver

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/wire"
)

// No limit or quota keeps an operator from revoking, or from changing rights and limits.
func TestOperatorIsNeverLockedOut(t *testing.T) {
	for _, address := range []string{"127.0.0.1:1", "dns:///127.0.0.1:1"} {
		inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
			ci, _ := withRights(t, s, u, "ci acquire *\nroot quota sessions=1 requests=1\n")
			overHTTP := httpUser{t, &http.Client{Transport: bearer{u.c.Transport, wire.TokenPrefix + "root"}}}
			ctx, root := t.Context(), dialPipe(t, s, address, as("root"))
			defer root.Close()
			time.Sleep(2 * time.Minute)
			for i := range 3 {
				ci.must(fmt.Sprintf("/v1/locks/%d/acquire", i), fields{"ttl": 3600})
			}
			day, began := uint64(24*time.Hour), time.Now()
			check(t, root.SetLimits(ctx, &dlmv1.Limits{Sessions: 3, TextBytes: 1, MinTtlNanos: day, DefaultTtlNanos: day}))
			if _, err := root.OpenSession(ctx); !errors.Is(err, client.ErrLimit) {
				t.Errorf("an ordinary session in a full table: %v", err)
			}
			_, err := root.Revoke(ctx, "0", client.RevokeBy("somebody with a long name"))
			check(t, err)
			overHTTP.must("/v1/locks/1/revoke", fields{})
			check(t, root.WithdrawToken(ctx, "ci", "leak"))
			check(t, root.SetLimits(ctx, &dlmv1.Limits{Sessions: 100}))
			if took := time.Since(began); took >= time.Second {
				t.Errorf("the operator waited %v for its quota of requests", took)
			}
		})
	}
}

func TestWithdrawWhenRightsAreFull(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		ci, _ := withRights(t, s, u, "ci read *\n")
		ctx, root := t.Context(), dialPipe(t, s, "127.0.0.1:1", as("root"))
		defer root.Close()
		now, err := root.Rights(ctx)
		check(t, err)
		check(t, root.SetRights(ctx, now.GetVersion(), now.GetText()+strings.Repeat("#", 256<<10-len(now.GetText()))))
		check(t, root.WithdrawToken(ctx, "ci", "a reason for which there is no room"))
		if got := ci.get("/v1/locks"); !strings.Contains(got.body, "was withdrawn") {
			t.Errorf("%d %s", got.Status, got.body)
		}
	})
}

// A new leader does not know which sequence numbers a session has used, and must find one to close
// it with even if it was revoked. Otherwise the next holder waits for the lease.
func TestHTTPClosesRevokedSessionAfterFailover(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		lock := u.must("/v1/locks/a/acquire", fields{"ttl": 3600})
		c := dialPipe(t, s, "127.0.0.1:1")
		defer c.Close()
		held, err := c.GetLock(t.Context(), "a")
		check(t, err)
		check(t, c.RevokeSession(t.Context(), held.GetHolders()[0].GetSession()))
		s.web.Forget()
		if got := u.post("/v1/sessions/renew", fields{"session": lock.Session}); got.Reason != "session_revoked" {
			t.Errorf("a renewal: %d %s", got.Status, got.body)
		}
		s.web.Forget()
		u.must("/v1/sessions/close", fields{"session": lock.Session})
		u.must("/v1/locks/a/acquire", fields{"ttl": 10, "wait": 0})
	})
}
