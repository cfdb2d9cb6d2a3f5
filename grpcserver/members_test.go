package grpcserver

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"dlm/client"
	"dlm/replica"
	"dlm/test/kit/ports"
	"dlm/test/kit/rig"
)

// startGroup is a group of three servers that vote.
func startGroup(ctx context.Context, t *testing.T, options ...func(*Options)) []*comrade {
	t.Helper()
	var all []*comrade
	var join []string
	for range 3 {
		l, err := rig.Listen()
		if err != nil {
			t.Fatal(err)
		}
		m := newMember(t, t.TempDir(), l, join...)
		for _, set := range options {
			set(&m.o)
		}
		m.run(l)
		<-m.started
		all = append(all, m)
		join = []string{all[0].address}
	}
	for _, m := range all {
		m.waitForVoters(ctx, 3)
	}
	return all
}

func (c *comrade) waitForVoters(ctx context.Context, want int) {
	c.t.Helper()
	for c.voters() != want {
		if ctx.Err() != nil {
			c.t.Fatalf("%s knows %d voters, wanted %d", c.address, c.voters(), want)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func dialAll(t *testing.T, all ...*comrade) *client.Client {
	t.Helper()
	var others []string
	for _, m := range all[1:] {
		others = append(others, m.address)
	}
	c, err := client.Dial(all[0].address, client.WithServers(others...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// What operators ask reaches the leader through any member, may be repeated, and is refused before anything is changed if it cannot be.
func TestOperateCluster(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	all, resume := startStableGroup(ctx, t)
	byAddress := map[string]*comrade{}
	for _, m := range all {
		byAddress[m.address] = m
	}
	// A follower comes first. Any two members may be removed below, so the client needs all three.
	c := dialAll(t, all[1], all[2], all[0])
	s, err := c.OpenSession(ctx)
	if err != nil {
		t.Fatal(err)
	}
	held, err := s.Lock(ctx, "l")
	if err != nil {
		t.Fatal(err)
	}
	list := func() (leader client.MemberInfo, others []client.MemberInfo) {
		t.Helper()
		members, err := c.Members(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range members {
			if m.GetLeads() {
				leader = m
			} else {
				others = append(others, m)
			}
		}
		return leader, others
	}
	leader, others := list()
	if len(others) != 2 || !others[0].GetVotes() || byAddress[others[0].GetMember().GetAddress()] == nil {
		t.Fatalf("%v leads %v", leader, others)
	}
	from, to := leader.GetMember().GetId(), others[1].GetMember().GetId()
	for range 2 { // as somebody does who got no answer
		if err := c.TransferLead(ctx, from, to, "test"); err != nil {
			t.Fatal(err)
		}
		if now, _ := list(); now.GetMember().GetId() != to {
			t.Fatalf("%v leads, wanted %x", now, to)
		}
	}
	resume()
	if err := c.RemoveMember(ctx, 77, "test"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("a stranger: %v", err)
	}
	for range 2 {
		if err := c.RemoveMember(ctx, to, "test"); err != nil {
			t.Fatal(err)
		}
	}
	gone := byAddress[others[1].GetMember().GetAddress()]
	if err := <-gone.ended; !errors.Is(err, replica.ErrRemoved) {
		t.Errorf("the removed server ended with %v", err)
	}
	leader, others = list()
	if len(others) != 1 || others[0].GetVotes() {
		t.Errorf("%v leads %v", leader, others)
	}
	if err := c.RemoveMember(ctx, leader.GetMember().GetId(), "test"); err != nil {
		t.Fatalf("the only voter, beside a learner: %v", err)
	}
	if err := c.RemoveMember(ctx, others[0].GetMember().GetId(), "test"); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "it is the only voter") {
		t.Errorf("the last member: %v", err)
	}
	if !held.Held() {
		t.Error("a lock was lost on the way")
	}
}

// again starts a member that was stopped.
func (c *comrade) again() *comrade {
	c.t.Helper()
	l, err := ports.ListenAgain(c.address)
	if err != nil {
		c.t.Fatal(err)
	}
	next := newMember(c.t, c.o.Dir, l, c.o.Join...)
	next.run(l)
	return next
}

// Operators restart one member after the other, and wait for nothing but its /readyz. No call fails meanwhile, and no lock is lost.
func TestRollingRestart(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	all := startGroup(ctx, t)
	s, err := dialAll(t, all...).OpenSession(ctx)
	if err != nil {
		t.Fatal(err)
	}
	held, err := s.Lock(ctx, "all the time")
	if err != nil {
		t.Fatal(err)
	}
	stop, busy := make(chan struct{}), make(chan error, 1)
	go func() {
		for {
			select {
			case <-stop:
				busy <- nil
				return
			default:
			}
			l, err := s.Lock(ctx, "again and again")
			if err == nil {
				err = l.Unlock(ctx)
			}
			if err != nil {
				busy <- err
				return
			}
		}
	}()
	for _, m := range all {
		m.stop()
		next := m.again()
		for !next.server().Ready() {
			if ctx.Err() != nil {
				t.Fatalf("%s is not ready", m.address)
			}
			time.Sleep(time.Millisecond)
		}
	}
	close(stop)
	if err := <-busy; err != nil || !held.Held() {
		t.Errorf("held: %v; a call: %v", held.Held(), err)
	}
}

// A server joins that nobody can reach. The group serves as before, and is rid of it when an operator says so.
func TestUnreachableMember(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	all := startGroup(ctx, t)
	l, err := rig.Listen()
	if err != nil {
		t.Fatal(err)
	}
	lost := newMember(t, t.TempDir(), l, all[0].address)
	lost.o.Advertise = "127.0.0.1:1"
	lost.run(l)
	c := dialAll(t, all...)
	s, err := c.OpenSession(ctx)
	if err != nil {
		t.Fatal(err)
	}
	var id uint64
	for id == 0 {
		members, err := c.Members(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range members {
			if m.GetMember().GetAddress() == lost.o.Advertise {
				id = m.GetMember().GetId()
			}
		}
	}
	for range 10 {
		l, err := s.Lock(ctx, "l")
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Unlock(ctx); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.RemoveMember(ctx, id, "test"); err != nil {
		t.Fatal(err)
	}
	if members, err := c.Members(ctx); len(members) != 3 || err != nil {
		t.Errorf("%v, %v", members, err)
	}
}

// Whoever sums the metrics of all members counts each grant once.
func TestEventsAreCountedOnce(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	all, _ := startStableGroup(ctx, t)
	s, err := dialAll(t, all...).OpenSession(ctx)
	if err != nil {
		t.Fatal(err)
	}
	const locks = 5
	for range locks {
		l, err := s.Lock(ctx, "l")
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Unlock(ctx); err != nil {
			t.Fatal(err)
		}
	}
	sum := map[string]float64{}
	for _, m := range all {
		for name, v := range gathered(t, m.server()) {
			sum[name] += v
		}
	}
	for name, want := range map[string]float64{
		"dlm_grants_total{exclusive}": locks, "dlm_hold_seconds": locks, "dlm_leading": 1, "dlm_leader_known": 3, "dlm_members": 9, "dlm_members_voting": 9,
	} {
		if sum[name] != want {
			t.Errorf("%s is %v in all, wanted %v", name, sum[name], want)
		}
	}
}
