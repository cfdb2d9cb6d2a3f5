package grpcserver

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/grpcserver/offline"
	"dlm/internal/certs"
)

func TestEmptyServerWaitsForABootstrap(t *testing.T) {
	for name, remove := range map[string]func(*Options){
		"advertise":   func(o *Options) { o.PeerSecret = nil },
		"peer secret": func(o *Options) { o.Advertise = "" },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := &memoryNetwork{began: time.Now()}
				m, l := network.newMember(t, 1)
				remove(&m.o)
				m.runAsItIs(l)
				time.Sleep(time.Hour)
				c, err := client.Dial(m.address, client.WithNetwork(network), client.WithClock(network.clock))
				check(t, err)
				defer c.Close()
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				if _, err := c.OpenSession(ctx); err == nil || !strings.Contains(err.Error(), "dlm members bootstrap") {
					t.Errorf("before the bootstrap: %v", err)
				}
				if _, err := c.Bootstrap(timeout(t), "test", 3); !errors.Is(err, client.ErrRefused) {
					t.Errorf("with three servers expected: %v", err)
				}
				_, err = c.Bootstrap(timeout(t), "test", 1)
				check(t, err)
				_, err = c.TryLock(timeout(t), "a")
				check(t, err)
				if rights, err := c.Rights(timeout(t)); err != nil || rights.GetVersion() != 0 {
					t.Errorf("without TLS it has the permissions %v: %v", rights, err)
				}
			})
		})
	}
}

// The others' --join names the first server, which has none. The operator may reach any of them.
func TestBootstrapAtAServerThatJoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := &memoryNetwork{began: time.Now()}
		first, l := network.newMember(t, 1)
		first.runAsItIs(l)
		all := []*comrade{first}
		for port := 2; port <= 3; port++ {
			m, l := network.newMember(t, port, first.address)
			m.run(l)
			all = append(all, m)
		}
		bootstrap := func(m *comrade, expect int) error {
			c, err := client.Dial(m.address, client.WithNetwork(network), client.WithClock(network.clock))
			check(t, err)
			defer c.Close()
			_, err = c.Bootstrap(timeout(t), "test", expect)
			return err
		}
		if err := bootstrap(all[1], 9); !errors.Is(err, client.ErrRefused) {
			t.Errorf("with too few servers: %v", err)
		}
		if err := bootstrap(first, 0); !errors.Is(err, client.ErrRefused) {
			t.Errorf("beside another server's attempt: %v", err)
		}
		check(t, bootstrap(all[1], 0))
		for _, m := range all {
			m.waitForVoters(timeout(t), 3)
		}
		if err := bootstrap(first, 0); !errors.Is(err, client.ErrExists) {
			t.Errorf("after a member has dialed: %v", err)
		}
	})
}

func TestBootstrapUnderTLSNamesTheOperator(t *testing.T) {
	dir, l := authority(t), listenForTest(t)
	opened := openAndServe(t, Options{Dir: t.TempDir(), Listener: l, TLS: serverTLS(t, dir), SegmentBytes: 1 << 20})
	dial := func(name string) *client.Client {
		p := issue(t, dir, certs.Request{Name: name})
		c, err := client.Dial(l.Addr().String(), client.WithTLS(filepath.Join(dir, "ca.crt"), p.Cert, p.Key))
		check(t, err)
		t.Cleanup(c.Leave)
		return c
	}
	admin, cron := dial("admin"), dial("cron")
	_, err := admin.Bootstrap(timeout(t), "test", 0)
	check(t, err)
	<-opened
	if _, err := cron.Bootstrap(timeout(t), "test", 0); !errors.Is(err, client.ErrExists) {
		t.Errorf("a second bootstrap: %v", err)
	}
	_, err = cron.TryLock(timeout(t), "job")
	check(t, err)
	if err := cron.Backup(timeout(t), io.Discard, 0); !errors.Is(err, client.ErrDenied) {
		t.Errorf("another certificate takes a backup: %v", err)
	}
	if err := cron.SetRights(timeout(t), 1, "cron operate\n"); !errors.Is(err, client.ErrDenied) {
		t.Errorf("another certificate sets permissions: %v", err)
	}
	check(t, admin.Backup(timeout(t), io.Discard, 0))
}

func TestRestoredServerWaits(t *testing.T) {
	var backup bytes.Buffer
	old := start(t, Options{Dir: t.TempDir()})
	c, err := client.Dial(old.opts.Listener.Addr().String())
	check(t, err)
	check(t, c.Backup(timeout(t), &backup, 0))
	c.Leave()
	old.stop()
	dir := t.TempDir()
	_, err = offline.Restore(dir, &backup, offline.MaxTokenFloor/2, time.Hour)
	check(t, err)

	for _, release := range []string{"0.10", ""} {
		synctest.Test(t, func(t *testing.T) {
			l := pipes{make(chan net.Conn), make(chan struct{})}
			s := startOn(t, Options{Dir: dir, CompatibleWith: release}, l, l.dial)
			defer s.stop()
			c, u := dialPipe(t, s, "127.0.0.1:1"), s.httpUser()
			defer c.Close()
			defer u.c.CloseIdleConnections()
			time.Sleep(10 * time.Minute)
			status, err := c.Status(timeout(t))
			check(t, err)
			left := time.Duration(status.GetQuietNanos())
			if left <= 0 || left > 50*time.Minute {
				t.Fatalf("%v of the wait is left", left)
			}
			if got := u.post("/v1/locks/a/acquire", map[string]any{"wait": 0}); got.Status != http.StatusServiceUnavailable {
				t.Errorf("a try: %+v", got)
			}
			err = c.SetLimits(timeout(t), &dlmv1.Limits{Sessions: 7})
			check(t, err)
			_, err = c.NewToken(timeout(t), "ci")
			check(t, err)
			if release == "" {
				time.Sleep(left)
				u.must("/v1/locks/a/acquire", map[string]any{"wait": 0})
			}
		})
	}
}
