package side

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"
)

// Restarts are the times from the start of a server's process to its first grant.
type Restarts struct {
	Pairs    int            `json:"pairs"` // that one caller makes before the first kill
	Locks    int            `json:"locks"` // that are held at the second
	Services []RestartTimes `json:"services"`
}

// RestartTimes has one service's milliseconds in each round.
type RestartTimes struct {
	Title   string    `json:"title"`
	New     []float64 `json:"new_millis"`
	Killed  []float64 `json:"killed_millis"`
	Stopped []float64 `json:"stopped_millis"`
	Holding []float64 `json:"holding_millis"`
}

// Measure takes the peers in turns, with their data below dir.
func (r *Restarts) Measure(ctx context.Context, peers []Peer, dir string, rounds int) error {
	for _, p := range peers {
		r.Services = append(r.Services, RestartTimes{Title: p.Title})
	}
	for range rounds {
		for i, p := range peers {
			if err := r.round(ctx, p, dir, &r.Services[i]); err != nil {
				return fmt.Errorf("%s: %w", p.Title, err)
			}
		}
	}
	return nil
}

func (r *Restarts) round(ctx context.Context, p Peer, dir string, times *RestartTimes) (err error) {
	server, err := p.Service.Run(ctx, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, server.Stop(), os.RemoveAll(server.Dir)) }()
	s := restarter{p, server}
	if err := s.firstGrant(ctx, &times.New); err != nil {
		return err
	}
	if _, err := s.pairs(ctx, r.Pairs); err != nil {
		return err
	}
	if err := s.killAndRestart(ctx, &times.Killed); err != nil {
		return err
	}
	if err := s.restart(ctx, &times.Stopped); err != nil {
		return err
	}
	return s.restartHolding(ctx, r.Locks, &times.Holding)
}

// restarter is a running server, and the way to use it.
type restarter struct {
	peer   Peer
	server *Running
}

// pairs locks and releases on a new connection, and returns the time of the last grant.
func (s restarter) pairs(ctx context.Context, count int) (granted time.Time, err error) {
	c, err := s.peer.Dial(ctx, s.server.Addr, Use{Workers: 1, KeepData: true})
	if err != nil {
		return granted, err
	}
	for i := 0; i < count && err == nil; i++ {
		var held Held
		if held, err = c.Lock(ctx, 0, "pair"); err == nil {
			granted = time.Now()
			err = held.Unlock(ctx)
		}
	}
	return granted, errors.Join(err, c.Close())
}

// firstGrant retries, because Redis refuses commands while it loads its data.
func (s restarter) firstGrant(ctx context.Context, millis *[]float64) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		granted, err := s.pairs(ctx, 1)
		if err == nil {
			*millis = append(*millis, granted.Sub(s.server.began).Seconds()*1000)
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(time.Millisecond)
	}
}

func (s restarter) killAndRestart(ctx context.Context, millis *[]float64) error {
	s.server.signal(syscall.SIGKILL)
	return s.restart(ctx, millis)
}

func (s restarter) restart(ctx context.Context, millis *[]float64) error {
	if err := s.server.Stop(); err != nil {
		return err
	}
	if err := s.server.start(ctx); err != nil {
		return err
	}
	return s.firstGrant(ctx, millis)
}

// restartHolding kills the server while one session holds so many locks.
func (s restarter) restartHolding(ctx context.Context, locks int, millis *[]float64) (err error) {
	const workers = 64
	c, err := s.peer.Dial(ctx, s.server.Addr, Use{Workers: workers, One: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	errs := make([]error, workers)
	var all sync.WaitGroup
	for w := range workers {
		all.Go(func() {
			for i := w; i < locks && errs[w] == nil; i += workers {
				_, errs[w] = c.Lock(ctx, w, fmt.Sprint("held-", i))
			}
		})
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return s.killAndRestart(ctx, millis)
}

func (r Restarts) rounds() int {
	if len(r.Services) == 0 {
		return 0
	}
	return len(r.Services[0].New)
}

// Table shows the median and the range of each time.
func (r Restarts) Table() string {
	table := header(1, "ms to the first grant", "new", "killed after "+whole(float64(r.Pairs))+" pairs", "then stopped",
		"killed with "+whole(float64(r.Locks))+" held locks")
	for _, t := range r.Services {
		cells := []string{t.Title}
		for _, millis := range [][]float64{t.New, t.Killed, t.Stopped, t.Holding} {
			s, _ := spread(millis)
			cells = append(cells, fmt.Sprintf("%s (%s to %s)", whole(s.Median), whole(s.Least), whole(s.Most)))
		}
		table += row(cells...)
	}
	return table
}
