package grpcserver

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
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
		"advertise":       func(o *Options) { o.PeerSecret = nil },
		"peer secret":     func(o *Options) { o.Advertise = "" },
		"beyond loopback": func(o *Options) { o.Advertise, o.PeerSecret = "", nil },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := &memoryNetwork{began: time.Now()}
				m, l := network.newMember(t, 1)
				if remove(&m.o); !m.o.mayBeMember() {
					l = onAllAddresses(l)
				}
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

// onAllAddresses makes a listener of a memoryNetwork look like that of a container.
func onAllAddresses(l net.Listener) net.Listener {
	m := l.(memoryListener)
	m.address = netip.AddrPortFrom(netip.IPv4Unspecified(), m.address.Port())
	return m
}

func TestThrowawayServerNeedsNoBootstrap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := &memoryNetwork{began: time.Now()}
		m, l := network.newMember(t, 1)
		m.o.Advertise, m.o.PeerSecret, m.o.AllowForgettingLocks = "", nil, true
		m.runAsItIs(onAllAddresses(l))
		c, err := client.Dial(m.address, client.WithNetwork(network), client.WithClock(network.clock))
		check(t, err)
		defer c.Close()
		_, err = c.TryLock(timeout(t), "a")
		check(t, err)
	})
}

func TestMemberMayNotForgetLocks(t *testing.T) {
	for _, o := range []Options{
		{Join: []string{"a:1"}}, {Advertise: "a:1"}, {PeerSecret: []byte("known to all")}, {TLS: &TLS{}},
	} {
		o.Dir, o.AllowForgettingLocks = "data", true
		if err := o.Validate(); !errors.Is(err, ErrOptions) || !strings.Contains(err.Error(), "throwaway") {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

// namedNetwork resolves every name to these hosts.
type namedNetwork struct {
	*memoryNetwork
	hosts []string
}

func (n namedNetwork) LookupHost(context.Context, string) ([]string, error) { return n.hosts, nil }

// bootstrapVia runs the bootstrap of a client that lists these addresses.
func bootstrapVia(t *testing.T, network client.Network, addresses ...string) error {
	t.Helper()
	c, err := client.Dial(addresses[0], client.WithServers(addresses[1:]...), client.WithNetwork(network))
	check(t, err)
	defer c.Leave()
	_, err = c.Bootstrap(timeout(t), "test", 0)
	return err
}

// The others' --join names only the first server, which has none.
func TestServerThatOnlyJoinsRefusesABootstrap(t *testing.T) {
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
		for _, listed := range [][]string{{all[1].address}, {all[1].address, all[2].address}} {
			err := bootstrapVia(t, network, listed...)
			if !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "only joins") {
				t.Errorf("at %v: %v", listed, err)
			}
		}
		check(t, bootstrapVia(t, network, all[1].address, all[2].address, first.address))
		for _, m := range all {
			m.waitForVoters(timeout(t), 3)
			if err := bootstrapVia(t, network, m.address); !errors.Is(err, client.ErrExists) {
				t.Errorf("again at %s: %v", m.address, err)
			}
		}
	})
}

// An empty server without --join knows nothing of the cluster that the client lists beside it.
func TestBootstrapAsksEveryListedServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := &memoryNetwork{began: time.Now()}
		members := []*comrade{network.startMember(timeout(t), t, 1)}
		for port := 2; port <= 3; port++ {
			members = append(members, network.startMember(timeout(t), t, port, members[0].address))
		}
		for _, m := range members {
			m.waitForVoters(timeout(t), 3)
		}
		l, err := network.listen("127.0.0.2:1")
		check(t, err)
		empty := newMember(t, t.TempDir(), l)
		empty.o.Advertise, empty.o.Network, empty.o.Clock = empty.address, network, network.clock
		empty.runAsItIs(l)
		named := namedNetwork{network, []string{"127.0.0.2", "127.0.0.1"}}
		want := func(situation string, wanted error) {
			t.Helper()
			time.Sleep(10 * time.Second)
			member := members[0].address
			for _, listed := range [][]string{{empty.address, member}, {member, empty.address}, {"all:1"}} {
				if err := bootstrapVia(t, named, listed...); !errors.Is(err, wanted) {
					t.Errorf("%s, at %v: got %v, want %v", situation, listed, err, wanted)
				}
			}
		}
		want("with a leader", client.ErrExists)
		members[1].stop()
		members[2].stop()
		want("without a quorum", client.ErrExists)
		members[0].stop()
		want("while it is down", client.ErrRefused)

		named.hosts = []string{"::1", "127.0.0.2"} // it listens on one IP family
		check(t, bootstrapVia(t, named, "all:1"))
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
	if _, err := cron.TryLock(timeout(t), "job"); !errors.Is(err, client.ErrDenied) {
		t.Errorf("another certificate takes a lock: %v", err)
	}
	_, err = admin.TryLock(timeout(t), "job")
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
	_, err = offline.Restore(dir, &backup, offline.Restoration{TokenFloor: offline.MaxTokenFloor / 2, Wait: time.Hour})
	check(t, err)

	for _, release := range []string{"0.11", ""} {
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
