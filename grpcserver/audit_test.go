package grpcserver

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/wire"
)

// auditLines is a server's log at the default level.
type auditLines struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *auditLines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

// take returns what was written since the last call.
func (l *auditLines) take() string {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.b.Reset()
	return l.b.String()
}

func TestAuditLog(t *testing.T) {
	for _, address := range []string{"127.0.0.1:1", "dns:///127.0.0.1:1"} {
		synctest.Test(t, func(t *testing.T) {
			var log auditLines
			l := pipes{make(chan net.Conn), make(chan struct{})}
			s := startOn(t, Options{Dir: t.TempDir(), Logger: slog.New(slog.NewTextHandler(&log, nil))}, l, l.dial)
			defer s.stop()
			u := s.httpUser()
			defer u.c.CloseIdleConnections()
			web, _ := withRights(t, s, u, "ci acquire ci/*\n")
			ctx, root, ci, nobody := t.Context(), dialPipe(t, s, address, as("root")), dialPipe(t, s, address, as("ci")), dialPipe(t, s, address, as("nobody"))
			defer root.Close()
			defer ci.Close()
			session, err := ci.OpenSession(ctx)
			check(t, err)
			unknown := httpUser{t, &http.Client{Transport: bearer{u.c.Transport, wire.TokenPrefix + "nobody"}}}
			const byCI = `audit=denied who=ci token_hash=\w{16} `
			for _, step := range []struct {
				want string
				do   func()
			}{
				{`audit=limits .*by_who=root .*why="max-ttl from 24h0m0s to 1h0m0s"`, func() { _ = root.SetLimits(ctx, &dlmv1.Limits{MaxTtlNanos: uint64(time.Hour)}) }},
				{`token added" audit=token .*by_who=root client=deployer client_hash=\w{16}`, func() { _, _ = root.NewToken(ctx, "deployer") }},
				{`token revoked" audit=token .*client=deployer .*why="a\\nlevel=WARN \\x1b"\n`, func() { _ = root.WithdrawToken(ctx, "deployer", "a\nlevel=WARN \x1b") }},
				{`audit=backup who=root token_hash=`, func() { _ = root.Backup(ctx, io.Discard, time.Minute) }},
				{`audit=members who=root token_hash=`, func() { _ = root.RemoveMember(ctx, 7, "") }},
				{byCI + `why=.*take a backup`, func() { _ = ci.Backup(ctx, io.Discard, time.Minute) }},
				{byCI + `why=.*change the members`, func() { _ = ci.RemoveMember(ctx, 7, "") }},
				{byCI + `why=.*acquire permission for \\"db`, func() { _, _ = session.Lock(ctx, "db") }},
				{byCI + `why=.*read permission for \\"db`, func() { _, _ = ci.GetLock(ctx, "db") }},
				{byCI + `why=.*revoke permission for \\"db`, func() { web.post("/v1/locks/db/revoke", fields{"all": true}) }},
				{`audit=denied who="" `, func() { u.get("/v1/locks") }},
				{`audit=rejected from=127.0.0.1.* why=.*unknown access token`, func() { unknown.get("/v1/locks") }},
				{`audit=rejected from=127.0.0.1.* why=.*unknown access token`, func() {
					soon, cancel := context.WithTimeout(ctx, time.Second)
					defer cancel()
					_, _ = nobody.OpenSession(soon)
					_ = nobody.Close()
				}},
				{`audit=rejected .*evil.example`, func() {
					r, _ := http.NewRequest(http.MethodGet, "http://evil.example/v1/locks", nil)
					if answer, err := u.c.Do(r); err == nil {
						_ = answer.Body.Close()
					}
				}},
				{`^$`, func() { // connections that close without a request
					for _, sent := range []string{"", "GET /v1/lo", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", wire.TokenPreface} {
						c, _ := l.dial(ctx, "")
						go func() { _, _ = io.Copy(io.Discard, c) }()
						_, _ = io.WriteString(c, sent)
						_ = c.Close()
					}
				}},
				{`^$`, func() { web.must("/v1/locks/ci/a/acquire", fields{}) }},
			} {
				log.take()
				step.do()
				if got := log.take(); !regexp.MustCompile(step.want).MatchString(got) {
					t.Errorf("%s: the log lacks %s:\n%s", address, step.want, got)
				}
			}

			for range 50 {
				unknown.get("/v1/locks")
				u.get("/v1/locks")
				web.get("/v1/locks")
			}
			got := log.take()
			if named := strings.Count(got, "who=ci"); named != 50 || strings.Count(got, "\n") > named+20 {
				t.Errorf("want 50 lines for ci, and at most 10 for each stranger:\n%s", got)
			}
		})
	}
}
