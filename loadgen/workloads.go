package loadgen

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"dlm/client"
)

// Workload is a kind of load.
type Workload struct {
	Name string
	What string // one operation, in words
	// once means that the operations are numbered and each is done once. The run ends when all are done.
	once bool
	// apart means that the workers contend for one lock, so by default each has its own session. Calls
	// in one session would queue in the client library.
	apart bool
	// idle means that there are no operations, and the run only waits.
	idle bool
	// begin is called by each worker before its first operation of a run.
	begin func(context.Context, *world, int) error
	op    func(ctx context.Context, w *world, worker, n int) error
}

// Workloads returns all workloads.
func Workloads() []Workload { return workloads }

var workloads = []Workload{
	{Name: "pairs", What: "lock and unlock, with a separate lock per worker", op: pair(ownLock)},
	{Name: "handoff", What: "lock and unlock, with all workers contending for one lock", apart: true, op: handoff},
	{Name: "shared", What: "lock and unlock one lock in shared mode", apart: true, op: pair(oneLock, client.Shared())},
	{Name: "reads", What: "read one lock's state (linearizable)", op: read},
	{Name: "appends", What: "append to a file under a held lock", begin: hold, op: appendOp},
	{Name: "held", What: "acquire locks and keep them", once: true, op: keep},
	{Name: "keepalives", What: "only keep sessions alive", idle: true},
}

func workloadOf(name string) Workload {
	for _, w := range workloads {
		if w.Name == name {
			return w
		}
	}
	return Workload{}
}

// world is what the workers of a run share.
type world struct {
	prefix   string
	clients  []*client.Client
	sessions []*client.Session
	locks    []*client.Lock // by worker
	data     []byte
	owner    atomic.Int64 // the lock's last holder, as worker + 1
	changes  atomic.Uint64
}

func (w *world) session(worker int) *client.Session { return w.sessions[worker%len(w.sessions)] }

// alive counts the sessions that were not lost.
func (w *world) alive() (n int) {
	for _, s := range w.sessions {
		if s.Context().Err() == nil {
			n++
		}
	}
	return n
}

func ownLock(w *world, worker int) string { return fmt.Sprintf("%s/lock-%d", w.prefix, worker) }
func oneLock(w *world, _ int) string      { return w.prefix + "/lock" }

func pair(name func(*world, int) string, opts ...client.LockOption) func(context.Context, *world, int, int) error {
	return func(ctx context.Context, w *world, worker, _ int) error {
		l, err := w.session(worker).Lock(ctx, name(w, worker), opts...)
		if err != nil {
			return err
		}
		return l.Unlock(ctx)
	}
}

func handoff(ctx context.Context, w *world, worker, _ int) error {
	l, err := w.session(worker).Lock(ctx, oneLock(w, worker))
	if err != nil {
		return err
	}
	if me := int64(worker + 1); w.owner.Swap(me) != me {
		w.changes.Add(1)
	}
	return l.Unlock(ctx)
}

func read(ctx context.Context, w *world, worker, _ int) error {
	_, err := w.clients[worker%len(w.clients)].GetLock(ctx, ownLock(w, worker))
	return err
}

// hold acquires the worker's lock, unless the worker still holds it from the previous run.
func hold(ctx context.Context, w *world, worker int) error {
	if l := w.locks[worker]; l != nil && l.Held() {
		return nil
	}
	l, err := w.session(worker).Lock(ctx, ownLock(w, worker))
	w.locks[worker] = l
	return err
}

func appendOp(ctx context.Context, w *world, worker, _ int) error {
	_, err := w.locks[worker].Append(ctx, ownLock(w, worker), w.data)
	return err
}

func keep(ctx context.Context, w *world, worker, n int) error {
	_, err := w.session(worker).Lock(ctx, fmt.Sprintf("%s/%012d", w.prefix, n))
	return err
}

// connect makes connections and sessions.
func connect(ctx context.Context, o Options, prefix string) (*world, error) {
	w := &world{prefix: prefix, data: make([]byte, o.Bytes), locks: make([]*client.Lock, o.Workers)}
	for range o.Connections {
		c, err := client.Dial(o.Server, o.Client...)
		if err != nil {
			return nil, err
		}
		w.clients = append(w.clients, c)
	}
	var opts []client.SessionOption
	if o.TTL > 0 {
		opts = append(opts, client.WithTTL(o.TTL))
	}
	w.sessions = make([]*client.Session, o.Sessions)
	err := fanOut(min(o.Sessions, 256), func(opener, openers int) error {
		for i := opener; i < o.Sessions; i += openers {
			s, err := w.clients[i%len(w.clients)].OpenSession(ctx, opts...)
			if err != nil {
				return err
			}
			w.sessions[i] = s
		}
		return nil
	})
	if err != nil {
		w.close()
		return nil, err
	}
	return w, nil
}

// close closes the sessions and the connections.
func (w *world) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_ = fanOut(min(len(w.sessions), 256), func(closer, closers int) error {
		for i := closer; i < len(w.sessions); i += closers {
			if s := w.sessions[i]; s != nil {
				_ = s.Close(ctx) // on failure the session expires
			}
		}
		return nil
	})
	for _, c := range w.clients {
		_ = c.Close()
	}
}
