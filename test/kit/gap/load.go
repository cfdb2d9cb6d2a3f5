package gap

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

// load is clients that take locks all the time, each its own, and the times at which they got them.
type load struct {
	clients int
	workers sync.WaitGroup
	cancel  context.CancelFunc

	mu     sync.Mutex
	grants []granted
	err    error // the last one
}

type granted struct {
	at     time.Time
	client int
}

// retryAfter is how long a client waits after an error. Its library has tried for long by then.
const retryAfter = 5 * time.Millisecond

func startLoad(ctx context.Context, of Subject, clients int) (*load, error) {
	ctx, cancel := context.WithCancel(ctx)
	l := &load{clients: clients, cancel: cancel}
	pairs, errs := make([]Pair, clients), make([]error, clients)
	for i := range clients {
		l.workers.Go(func() { pairs[i], errs[i] = of.Client(ctx, i) })
	}
	l.workers.Wait()
	if err := cmp.Or(errs...); err != nil {
		l.end()
		return nil, err
	}
	for i, pair := range pairs {
		l.workers.Go(func() {
			for ctx.Err() == nil {
				if err := pair(ctx, func() { l.granted(i) }); err != nil {
					l.failed(err)
					time.Sleep(retryAfter)
				}
			}
		})
	}
	return l, nil
}

func (l *load) end() {
	l.cancel()
	l.workers.Wait()
}

func (l *load) granted(client int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.grants = append(l.grants, granted{time.Now(), client})
}

func (l *load) failed(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.err = err
}

// since are the grants from then on. Older ones are forgotten.
func (l *load) since(from time.Time) []granted {
	l.mu.Lock()
	defer l.mu.Unlock()
	first, _ := slices.BinarySearchFunc(l.grants, from, func(g granted, t time.Time) int { return g.at.Compare(t) })
	l.grants = slices.Delete(l.grants, 0, first)
	return slices.Clone(l.grants)
}

// silence is the longest time without a grant that begins between from and to.
func silence(grants []granted, from, to time.Time) (began, ended time.Time) {
	last := from
	for _, g := range grants {
		if g.at.Before(from) {
			continue
		}
		if last.After(to) {
			break
		}
		if ended.IsZero() || g.at.Sub(last) > ended.Sub(began) {
			began, ended = last, g.at
		}
		last = g.at
	}
	return began, ended
}

// everybody is when the last of the clients had a grant that came after from; the zero time if one had none.
func everybody(grants []granted, from time.Time, clients int) time.Time {
	seen := make(map[int]bool, clients)
	for _, g := range grants {
		if !g.at.Before(from) && !seen[g.client] {
			if seen[g.client] = true; len(seen) == clients {
				return g.at
			}
		}
	}
	return time.Time{}
}

// longestWait is the longest time that any client had no grant for, if it began between from and to. Each has had one after that.
func longestWait(grants []granted, from, to time.Time) (longest time.Duration) {
	last := map[int]time.Time{}
	for _, g := range grants {
		before, seen := last[g.client]
		if !seen || before.Before(from) {
			before = from
		}
		if before.Before(to) {
			longest = max(longest, g.at.Sub(before))
		}
		last[g.client] = g.at
	}
	return longest
}
