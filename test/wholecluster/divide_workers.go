package wholecluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
)

// divider is a process that calls Divide for each fleet, on a host of its own.
type divider struct {
	name    string
	sockets *sockets
	leave   context.CancelFunc
	crash   context.CancelFunc
	alive   context.Context // ends with a crash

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
	k.alive, k.crash = context.WithCancel(w.ctx)
	ctx, leave := context.WithCancel(k.alive)
	k.leave, d.workers = leave, append(d.workers, k)
	log := slog.New(slog.NewTextHandler(traceWriter{w.trace, k.name}, &slog.HandlerOptions{Level: slog.LevelWarn}))
	c, err := client.Dial(strings.Join(w.drawServers(), ","),
		client.WithNetwork(k), client.WithClock(w.clock), client.WithLogger(log), client.WithSession(client.WithTTL(d.ttl)))
	if err != nil {
		panic(err)
	}
	w.trace.printf(k.name, "joins")
	w.running.Go(func() {
		defer c.Close()
		var calls sync.WaitGroup
		defer calls.Wait()
		for fleet := range d.fleets {
			calls.Go(func() {
				err := c.Divide(ctx, fleetName(fleet), d.partitions, func(ctx context.Context, number int, l *client.Lock) error {
					return d.work(ctx, k, partition{fleet, number}, l)
				})
				d.returned(k, fleet, ctx.Err() != nil, err)
			})
		}
	})
}

var errPartitionFails = errors.New("this partition's work fails")

// work lasts until it is told to stop, and then for the time that it needs to stop, unless it fails first.
func (d *division) work(ctx context.Context, k *divider, p partition, l *client.Lock) error {
	run := &partitionRun{worker: k, token: l.Token(), session: l.Session().ID(), ctx: ctx}
	d.begin(p, run)
	defer d.note(&run.ended)
	var failure <-chan time.Time
	if d.failing && p.number%3 == 0 {
		failure = time.After(4 * sec)
	}
	select {
	case <-failure:
		return errPartitionFails
	case <-ctx.Done():
	}
	d.note(&run.told)
	stopping := d.stopping
	if p.number%5 == 0 {
		stopping += d.straggling
	}
	_ = sleep(k.alive, stopping)
	return context.Cause(ctx)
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

// tappedConn decodes what a divider sends. See "Framing" in docs/protocol.md.
type tappedConn struct {
	net.Conn
	worker  *divider
	opened  bool
	pending []byte
}

func (c *tappedConn) Write(b []byte) (int, error) {
	const prefaceBytes, headerBytes = 8, 5
	var out []byte
	c.pending = append(c.pending, b...)
	if !c.opened { // the opening is one write
		out, c.pending, c.opened = append(out, c.pending[:prefaceBytes]...), c.pending[prefaceBytes:], true
	}
	for len(c.pending) >= headerBytes {
		end := headerBytes + int(binary.BigEndian.Uint32(c.pending[1:]))
		if len(c.pending) < end {
			break
		}
		body := c.worker.inspect(c.pending[headerBytes:end])
		out = append(binary.BigEndian.AppendUint32(append(out, c.pending[0]), uint32(len(body))), body...)
		c.pending = c.pending[end:]
	}
	_, err := c.Conn.Write(out)
	return len(b), err
}

// inspect counts a frame's requests. It makes a watch hang by pointing it at a lock that never changes.
func (k *divider) inspect(body []byte) []byte {
	var frame dlmv1.ClientFrame
	if err := frame.UnmarshalVT(body); err != nil {
		panic(err)
	}
	for _, r := range frame.GetRequests() {
		if r.GetKeepAlive() == nil {
			k.others.Add(1)
		}
	}
	for _, r := range frame.GetReads() {
		if r.GetGetLock() != nil {
			k.lookups.Add(1)
			continue
		}
		k.others.Add(1)
		if watch := r.GetWatchLocks(); watch != nil && k.watchesHang.Load() {
			watch.Lock = "unused"
		}
	}
	body, err := frame.MarshalVT()
	if err != nil {
		panic(err)
	}
	return body
}
