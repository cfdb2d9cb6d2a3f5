package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"dlm/client"
)

// divider is a process that calls Divide for each fleet, on a host of its own.
type divider struct {
	name    string
	sockets *sockets
	leave   context.CancelFunc
	crash   context.CancelFunc
	alive   context.Context // ends with a crash

	client      *client.Client
	database    database
	isOld       bool // it follows the convention of 0.12
	watchesHang *atomic.Bool
	// It has sent so many lookups, and so many other requests and reads apart from renewals.
	lookups, others atomic.Int64
}

func fleetName(i int) string { return fmt.Sprint("fleet-", i) }

func (w *world) startDivider() {
	d := w.division
	d.started++
	k := &divider{
		name: fmt.Sprint("worker-", d.started), sockets: w.socketsOn(w.net.addHost(clientTimeout)), watchesHang: &d.watchesHang,
	}
	k.isOld = d.mixed && d.started%2 == 1
	k.alive, k.crash = context.WithCancel(w.ctx)
	ctx, leave := context.WithCancel(k.alive)
	k.leave, d.workers = leave, append(d.workers, k)
	log := slog.New(slog.NewTextHandler(traceWriter{w.trace, k.name}, &slog.HandlerOptions{Level: slog.LevelWarn}))
	c, err := client.Dial(strings.Join(w.drawServers(), ","),
		client.WithNetwork(k), client.WithClock(w.clock), client.WithLogger(log), client.WithSession(client.WithTTL(d.ttl)))
	if err != nil {
		panic(err)
	}
	k.client = c
	w.trace.printf(k.name, "joins")
	n := d.partitions
	w.running.Go(func() {
		defer c.Close()
		var calls sync.WaitGroup
		defer calls.Wait()
		for fleet := range d.fleets {
			calls.Go(func() {
				err := d.divide(ctx, k, fleet, n)
				d.returned(k, fleet, ctx.Err() != nil, err)
			})
		}
	})
}

// divide_api.go sets these.
var (
	dividePool  func(*client.Client, context.Context, string, func(context.Context, client.Slot, *client.Lock) error) error
	workerState func(c *client.Client, fleet string) (state string, isUnwell bool)
)

func (d *division) divide(ctx context.Context, k *divider, fleet, n int) error {
	if !d.pool {
		return k.client.Divide(ctx, fleetName(fleet), n, func(ctx context.Context, number int, l *client.Lock) error {
			return d.work(ctx, k, partition{fleet, number}, l)
		})
	}
	return dividePool(k.client, ctx, fleetName(fleet), func(ctx context.Context, slot client.Slot, l *client.Lock) error {
		var number int
		if _, err := fmt.Sscanf(slot.Name, "tenant-%d", &number); err != nil {
			return err
		}
		return d.work(ctx, k, partition{fleet, number}, l)
	})
}

// database is what a worker's work needs. The zero value is up.
type database struct {
	mu   sync.Mutex
	down chan struct{} // closed while it is down
}

func (db *database) whenDown() chan struct{} {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.down == nil {
		db.down = make(chan struct{})
	}
	return db.down
}

func (db *database) setDown(isDown bool) {
	if isDown {
		close(db.whenDown())
		return
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	db.down = nil
}

var errPartitionFails = errors.New("this partition's work fails")

// work lasts until it is told to stop, and then for the time that it needs to stop, unless it fails first.
func (d *division) work(ctx context.Context, k *divider, p partition, l *client.Lock) error {
	run := &partitionRun{worker: k, token: l.Token(), session: l.Session().ID(), ctx: ctx}
	d.begin(p, run)
	defer d.note(&run.ended)
	var poison <-chan time.Time
	if d.isPoison(p) {
		poison = time.After(4 * sec)
	}
	select {
	case <-poison:
	case <-k.database.whenDown():
	case <-ctx.Done():
		d.stopWork(p, run, l)
		return context.Cause(ctx)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	run.failed = true
	return errPartitionFails
}

// stopWork takes the time that work needs to stop, even if it is aborted.
func (d *division) stopWork(p partition, run *partitionRun, l *client.Lock) {
	d.note(&run.told)
	stopping := d.stopping
	if p.number%5 == 0 {
		stopping += d.straggling
	}
	end := time.Now().Add(stopping)
	_ = sleep(l.Context(), stopping)
	d.judgeAbort(p, run, !l.Held())
	_ = sleep(run.worker.alive, time.Until(end))
	d.mu.Lock()
	hangs := run.hangs
	d.mu.Unlock()
	if hangs != nil {
		<-hangs.Done()
	}
}

type traceWriter struct {
	trace *trace
	name  string
}

func (t traceWriter) Write(line []byte) (int, error) {
	_, text, _ := strings.Cut(strings.TrimSpace(string(line)), "msg=")
	t.trace.printf(t.name, "%s", text)
	return len(line), nil
}

func (k *divider) LookupHost(ctx context.Context, host string) ([]string, error) {
	return k.sockets.LookupHost(ctx, host)
}

func (k *divider) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := k.sockets.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &tappedConn{Conn: c, worker: k}, nil
}
