package main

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
	"dlm/internal/testkit/gap"
	"dlm/internal/testkit/rig"
)

// servers are three of ours, and their clients.
type servers struct {
	program   string
	one       bool
	addresses []string
	watcher   *client.Client

	mu      sync.Mutex
	clients []*client.Client
	linked  []time.Time // when a client had found a server
}

func newServers(program string, one bool) (*servers, error) {
	addresses, err := rig.FreeAddresses(gap.Members)
	if err != nil {
		return nil, err
	}
	s := &servers{program: program, one: one, addresses: addresses}
	s.watcher, err = client.Dial(s.addresses[0], client.WithServers(s.addresses[1:]...))
	return s, err
}

func (s *servers) subject() gap.Subject {
	return gap.Subject{Name: "dlm", Command: s.command, Leader: s.leader, Client: s.client, Phases: s.phases}
}

func (s *servers) command(member int, dir string) *exec.Cmd {
	return exec.Command(s.program, rig.MemberArgs(filepath.Join(dir, "data"), s.addresses, member)...)
}

func (s *servers) leader(ctx context.Context) (int, error) {
	return rig.WaitHealthy(ctx, s.watcher, s.addresses)
}

func (s *servers) client(ctx context.Context, number int) (func(context.Context) error, error) {
	first := number % gap.Members
	options := []client.Option{client.WithLogger(slog.New(connects{s}))}
	if !s.one {
		options = append(options, client.WithServers(s.addresses[(first+1)%gap.Members], s.addresses[(first+2)%gap.Members]))
	}
	c, err := client.Dial(s.addresses[first], options...)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.clients = append(s.clients, c)
	s.mu.Unlock()
	session, err := c.OpenSession(ctx)
	if err != nil {
		return nil, err
	}
	name := "failover-" + strconv.Itoa(number)
	return func(ctx context.Context) error {
		lock, err := session.Lock(ctx, name)
		if err != nil {
			return err
		}
		return lock.Unlock(ctx)
	}, nil
}

func (s *servers) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range append(s.clients, s.watcher) {
		_ = c.Close()
	}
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
func (s *servers) phases(dir string, since time.Time) []gap.Phase {
	noticed, elected := time.Time{}, time.Time{}
	for i := range s.addresses {
		f, err := os.Open(gap.LogFile(dir, i))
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
	return []gap.Phase{{Name: "noticed", At: noticed}, {Name: "elected", At: elected}, {Name: "first client connected", At: linked}}
}

func earliest(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}
