package side

import (
	"context"
	"slices"
	"time"
)

// Held is a lock that is held.
type Held interface {
	Unlock(ctx context.Context) error
}

// Client is a service in use, by any number of workers at once.
type Client interface {
	// Lock acquires a lock for a worker (0 .. Use.Workers - 1), waiting for it if need be.
	Lock(ctx context.Context, worker int, name string) (Held, error)
	// Close gives everything back, what is still held too.
	Close() error
}

// Use says what a client is wanted for.
type Use struct {
	Workers int
	// Apart: the workers want the same lock, as if they were processes of their own. Otherwise they may share sessions.
	Apart bool
	// Each: every worker has a client of its own, with its own connection and session.
	Each bool
	// One: everything is held by one session.
	One bool
	// Background: workers do not wait for their releases, if the client offers that.
	Background bool
	// Permits of the one lock that all workers want. 0 = it has none.
	Permits int
	// Several is how many locks an operation takes at once, of those that there are for all workers. 0 = one.
	Several int
	// KeepData: the client must not remove what earlier ones have left.
	KeepData bool
}

// Kinds are the kinds of locks that a service has besides, if its Client has them.
type Kinds interface {
	// Permit takes one of a lock's n permits.
	Permit(ctx context.Context, worker int, name string, n int) (Held, error)
	// LockAll takes several locks. The names come in no order.
	LockAll(ctx context.Context, worker int, names []string) (Held, error)
}

// Peer is one way to use a service.
type Peer struct {
	// Name in results; Title and How for people: how it is used, in a few words.
	Name, Title, How string
	Service          *Service
	// Only lists the workloads that it takes part in. nil = all.
	Only []string
	// Dial connects to a server that serves.
	Dial func(ctx context.Context, addr string, use Use) (Client, error)
}

func (p Peer) runs(w Workload) bool { return p.Only == nil || slices.Contains(p.Only, w.Name) }

// Workload is a row of the comparison.
type Workload struct {
	Name, What string
	Use        Use
	// Keep: locks are acquired and never released.
	Keep bool
	// Alternate: each worker locks two names in turn.
	Alternate bool
	// Count is how many operations there are; 0 = as many as a cell has time for.
	Count int
	// Half: at half of the rate that the peer reached in the workload of this name in the same round.
	Half string
}

// NotAwaited ends the description of everything that is measured with background releases.
const NotAwaited = ", release not awaited"

// Workloads are all rows, in the order of the tables.
func Workloads(locks int) []Workload {
	return []Workload{
		{Name: "pairs-1", What: "Uncontended pairs, 1 worker", Use: Use{Workers: 1}},
		{Name: "pairs-64", What: "Uncontended pairs, 64 workers", Use: Use{Workers: 64}},
		{Name: "pairs-1024", What: "Uncontended pairs, 1,024 workers", Use: Use{Workers: 1024}},
		{Name: "clients-64", What: "Uncontended pairs, 64 clients with a connection each", Use: Use{Workers: 64, Each: true}},
		{Name: "clients-1024", What: "Uncontended pairs, 1,024 clients with a connection each", Use: Use{Workers: 1024, Each: true}},
		{Name: "half", What: "Uncontended pairs at half of the peak rate, up to 1,024 at once", Use: Use{Workers: 1024}, Half: "pairs-1024"},
		{Name: "handoff-8", What: "One lock, 8 workers", Use: Use{Workers: 8, Apart: true}},
		{Name: "handoff-clients-8", What: "One lock, 8 clients with a connection each", Use: Use{Workers: 8, Apart: true, Each: true}},
		{Name: "handoff-8-background", What: "One lock, 8 workers" + NotAwaited, Use: Use{Workers: 8, Apart: true, Background: true}},
		{Name: "permits-64", What: "One lock with 8 permits, 64 workers", Use: Use{Workers: 64, Apart: true, Permits: 8}},
		{Name: "several-64", What: "4 of 256 locks at once, 64 workers", Use: Use{Workers: 64, Apart: true, Several: 4}},
		{Name: "held", What: "Locks acquired and kept by one session, 64 callers", Use: Use{Workers: 64, One: true}, Keep: true, Count: locks},
		{Name: "pairs-1-background", What: "1 worker" + NotAwaited, Use: Use{Workers: 1, Background: true}, Alternate: true},
		{Name: "pairs-1-same-background", What: "1 worker with one name" + NotAwaited, Use: Use{Workers: 1, Background: true}},
		{
			Name: "clients-64-background", What: "64 clients with a connection each" + NotAwaited,
			Use: Use{Workers: 64, Each: true, Background: true}, Alternate: true,
		},
		{
			Name: "clients-1024-background", What: "1,024 clients with a connection each" + NotAwaited,
			Use: Use{Workers: 1024, Each: true, Background: true}, Alternate: true,
		},
	}
}

// Plain are the workloads of services that have no other kinds of locks.
func Plain() []string {
	return workloadNames(func(u Use) bool { return u.Permits+u.Several == 0 && !u.Background })
}

// Background are the uncontended workloads whose releases are not awaited.
func Background() []string { return workloadNames(Use.uncontendedBackground) }

// General are the workloads other than Background.
func General() []string {
	return workloadNames(func(u Use) bool { return !u.uncontendedBackground() })
}

func (u Use) uncontendedBackground() bool { return u.Background && !u.Apart }

func workloadNames(wanted func(Use) bool) (names []string) {
	for _, w := range Workloads(0) {
		if wanted(w.Use) {
			names = append(names, w.Name)
		}
	}
	return names
}

// Poll is how long a client of a service without queues waits before it tries again: 1 to 3 ms, at random. Libraries for
// Redis wait 50 to 250 ms unless told otherwise; this favours them where locks change hands.
func Poll(ctx context.Context, draw func(n int64) int64) error {
	t := time.NewTimer(time.Millisecond + time.Duration(draw(int64(2*time.Millisecond))))
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return nil
	}
}
