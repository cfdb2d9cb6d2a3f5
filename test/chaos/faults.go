//go:build linux

package main

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"time"
)

// fault breaks something about one member, and mends it.
type fault struct {
	name string
	do   func(g *group, member int, r *rand.Rand) error
}

// between is a time that a fault lasts.
func between(r *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(r.Int64N(int64(most-least)))
}

var faults = []fault{
	{"killed", func(g *group, member int, r *rand.Rand) error {
		if err := g.Kill(member); err != nil {
			return err
		}
		time.Sleep(between(r, 0, 3*time.Second))
		return g.Start(member)
	}},
	{"stopped in order", func(g *group, member int, r *rand.Rand) error {
		if err := g.Stop(member); err != nil {
			return err
		}
		time.Sleep(between(r, 0, time.Second))
		return g.Start(member)
	}},
	{"frozen", func(g *group, member int, r *rand.Rand) error {
		if err := g.Signal(member, syscall.SIGSTOP); err != nil {
			return err
		}
		time.Sleep(between(r, 100*time.Millisecond, 5*time.Second))
		return g.Signal(member, syscall.SIGCONT)
	}},
	{"slow", func(g *group, member int, r *rand.Rand) error {
		for range 60 {
			if err := g.Signal(member, syscall.SIGSTOP); err != nil {
				return err
			}
			time.Sleep(between(r, 10*time.Millisecond, 60*time.Millisecond))
			if err := g.Signal(member, syscall.SIGCONT); err != nil {
				return err
			}
			time.Sleep(between(r, time.Millisecond, 20*time.Millisecond))
		}
		return nil
	}},
	{"cut off", func(g *group, member int, r *rand.Rand) error {
		if err := g.field.part(member); err != nil {
			return err
		}
		time.Sleep(between(r, 200*time.Millisecond, 6*time.Second))
		return g.field.heal()
	}},
	{"cut off from the other members", func(g *group, member int, r *rand.Rand) error {
		for i := range members {
			if i == member {
				continue
			}
			if err := g.field.cut(member, i); err != nil {
				return err
			}
			if err := g.field.cut(i, member); err != nil {
				return err
			}
		}
		time.Sleep(between(r, 200*time.Millisecond, 6*time.Second))
		return g.field.heal()
	}},
	{"unheard by another member", func(g *group, member int, r *rand.Rand) error {
		if err := g.field.cut(member, (member+1+r.IntN(members-1))%members); err != nil {
			return err
		}
		time.Sleep(between(r, 200*time.Millisecond, 6*time.Second))
		return g.field.heal()
	}},
	{"without room on its disk", func(g *group, _ int, r *rand.Rand) error {
		if err := g.fill(true); err != nil {
			return fmt.Errorf("filling the disk: %w", err)
		}
		time.Sleep(between(r, time.Second, 5*time.Second))
		return g.fill(false)
	}},
	{"killed, and all others", func(g *group, _ int, r *rand.Rand) error {
		for i := range members {
			if err := g.Kill(i); err != nil {
				return err
			}
		}
		time.Sleep(between(r, 0, time.Second))
		return g.Start(r.Perm(members)...)
	}},
}

// draw says what breaks next, and where: the leader more often than not.
func draw(g *group, leader int, r *rand.Rand) (fault, int) {
	for {
		f, member := faults[r.IntN(len(faults))], leader
		if r.IntN(5) < 2 {
			member = r.IntN(members)
		}
		if f.name == "without room on its disk" {
			if g.fill == nil {
				continue
			}
			member = small
		}
		return f, member
	}
}
