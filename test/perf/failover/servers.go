package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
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
	addresses [gap.Members]string
	watcher   *client.Client

	mu      sync.Mutex
	clients []*client.Client
	linked  []time.Time // when a client had found a server
}

func newServers(program string, one bool) (*servers, error) {
	s := &servers{program: program, one: one}
	var free []net.Listener
	for i := range s.addresses {
		l, err := rig.Listen()
		if err != nil {
			return nil, err
		}
		free = append(free, l)
		s.addresses[i] = l.Addr().String()
	}
	for _, l := range free {
		_ = l.Close()
	}
	var err error
	s.watcher, err = client.Dial(s.addresses[0], client.WithServers(s.addresses[1:]...))
	return s, err
}

func (s *servers) subject() gap.Subject {
	return gap.Subject{Name: "dlm", Command: s.command, Leader: s.leader, Client: s.client, Phases: s.phases}
}

func (s *servers) command(member int, dir string) *exec.Cmd {
	args := []string{"--data", filepath.Join(dir, "data"), "--listen", s.addresses[member], "--log-format", "json"}
	if member > 0 {
		args = append(args, "--join", strings.Join(s.addresses[:], ","))
	}
	return exec.Command(s.program, args...)
}

// leader waits until three vote, answer and have the log.
func (s *servers) leader(ctx context.Context) (int, error) {
	for {
		all, err := s.watcher.Members(ctx)
		leads, whole := -1, 0
		for _, m := range all {
			if m.GetVotes() && m.GetWorks() {
				whole++
			}
			if m.GetLeads() {
				for i, address := range s.addresses {
					if m.GetMember().GetAddress() == address {
						leads = i
					}
				}
			}
		}
		if whole == gap.Members && leads >= 0 {
			return leads, nil
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return 0, fmt.Errorf("the three servers are no whole group: %w: %v, %v", context.Cause(ctx), all, err)
		}
	}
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
		f, err := os.Open(filepath.Join(gap.MemberDir(dir, i), "log"))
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
			if json.Unmarshal(lines.Bytes(), &m) != nil || m.Time.Before(since) || m.Msg != "the group's leader" {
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
