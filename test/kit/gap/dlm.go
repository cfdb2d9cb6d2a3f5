package gap

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
)

// servers are three dlm servers and their clients.
type servers struct {
	program   string
	one       bool
	options   []client.LockOption
	listen    []string
	addresses []string // as advertised

	mu     sync.Mutex
	linked []time.Time // when a client had found a server
}

// DLM returns a cluster of the given server program. With oneAddress, each client is given only one
// member's address.
func DLM(program string, on Hosts, oneAddress bool, options ...client.LockOption) (Subject, error) {
	free, err := rig.FreeAddresses(Members)
	s := &servers{program: program, one: oneAddress, options: options}
	for _, address := range free {
		listen, reach := on.Addresses(address)
		s.listen, s.addresses = append(s.listen, listen), append(s.addresses, reach)
	}
	return Subject{Name: "dlm", Command: s.command, Bootstrap: s.bootstrap, Leader: s.leader, Client: s.client, Phases: s.phases}, err
}

func (s *servers) command(member int, dir string) *exec.Cmd {
	secret := filepath.Join(dir, "secret") // required outside the loopback
	args := append(rig.MemberArgs(filepath.Join(dir, "data"), s.addresses, member),
		"--listen", s.listen[member], "--advertise", s.addresses[member], "--peer-secret", secret)
	cmd := exec.Command(s.program, args...)
	cmd.Env = append(cmd.Environ(), "DLM_SERVER_INSECURE=true") // a released program may lack the flag
	cmd.Err = errors.Join(cmd.Err, os.WriteFile(secret, []byte("the secret of a benchmark cluster"), 0o600))
	return cmd
}

func (s *servers) bootstrap(ctx context.Context) error { return rig.Bootstrap(ctx, s.addresses[0]) }

func (s *servers) leader(ctx context.Context) (int, error) {
	watcher, err := client.Dial(s.addresses[0], client.WithServers(s.addresses[1:]...))
	if err != nil {
		return 0, err
	}
	defer watcher.Leave()
	return rig.WaitHealthy(ctx, watcher, s.addresses)
}

func (s *servers) client(ctx context.Context, number int) (Pair, error) {
	first := number % Members
	options := []client.Option{client.WithLogger(slog.New(connects{s}))}
	if !s.one {
		options = append(options, client.WithServers(s.addresses[(first+1)%Members], s.addresses[(first+2)%Members]))
	}
	c, err := client.Dial(s.addresses[first], options...)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, c.Leave)
	session, err := c.OpenSession(ctx)
	if err != nil {
		return nil, err
	}
	name := "failover-" + strconv.Itoa(number)
	return func(ctx context.Context, granted func()) error {
		lock, err := session.Lock(ctx, name, s.options...)
		if err != nil {
			return err
		}
		granted()
		return lock.Unlock(ctx)
	}, nil
}

// connects is a log that notes when clients connect.
type connects struct{ s *servers }

func (connects) Enabled(context.Context, slog.Level) bool { return true }
func (c connects) WithAttrs([]slog.Attr) slog.Handler     { return c }
func (c connects) WithGroup(string) slog.Handler          { return c }
func (c connects) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "dlm: connected" {
		c.s.mu.Lock()
		defer c.s.mu.Unlock()
		c.s.linked = append(c.s.linked, r.Time)
	}
	return nil
}

// phases reads what the servers have logged.
func (s *servers) phases(dir string, since time.Time) []Phase {
	noticed, elected := time.Time{}, time.Time{}
	for i := range s.addresses {
		f, err := os.Open(LogFile(dir, i))
		if err != nil {
			continue
		}
		lines := bufio.NewScanner(f)
		for lines.Scan() {
			var m struct {
				Time    time.Time
				Msg     string
				Address string
				Self    bool `json:"this_one"`
			}
			if json.Unmarshal(lines.Bytes(), &m) != nil || m.Time.Before(since) || m.Msg != "leader changed" {
				continue
			}
			if m.Address == "" {
				noticed = earliest(noticed, m.Time)
			} else if m.Self {
				elected = earliest(elected, m.Time)
			}
		}
		_ = errors.Join(lines.Err(), f.Close())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var linked time.Time
	for _, at := range s.linked {
		if !elected.IsZero() && at.After(elected) {
			linked = earliest(linked, at)
		}
	}
	s.linked = nil
	return []Phase{{Name: "noticed", At: noticed}, {Name: "elected", At: elected}, {Name: "first client connected", At: linked}}
}

func earliest(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}
