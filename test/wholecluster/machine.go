package wholecluster

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"dlm/grpcserver"
	"dlm/internal/testhook"
)

// restartDelay is RestartSec in the packaged systemd unit.
const restartDelay = time.Second

// machine is a host with a data directory and a supervisor that keeps one server running.
type machine struct {
	name     string
	host     *host
	dir      *directory
	flags    flags
	flagsOf  *machine     // whose --name and --advertise it has by mistake, or nil
	secret   int          // index into secretFiles
	slowDisk atomic.Int32 // counts active faults

	yearsAhead, hoursBehind atomic.Int64 // of its wall clock

	// called: HTTP callers use it. That holds for all machines in service, and for clones.
	called  bool
	enabled bool // the operator wants the server to run
	down    int  // how many faults keep it from running
	off     int  // how many of those are power cuts
	// retiring: the operator switches it off as soon as it has learned that it was removed. Until
	// then the voters may need it to finish the change.
	retiring bool
	startAt  time.Time
	process  *process // nil if none runs
}

// identity is a member's cluster ID and member ID, in hexadecimal.
type identity struct{ cluster, member string }

// directory is a data directory and the truth about it, which the server may not know.
type directory struct {
	disk *disk
	id   identity // under which it last served; zero if it never has
	// wasReady: it has reported ready under that identity.
	wasReady bool
	// defect says why it must not serve under id. It is empty for a sound directory.
	defect defect
	// refused is when a server first exited because of the defect.
	refused time.Time
	stray   *stray // set if it can serve without the rest of the cluster
}

type defect string

const (
	rolledBack defect = "rolled back"
	corrupted  defect = "corrupt"
	removed    defect = "removed"
	cloned     defect = "cloned"
	foreign    defect = "of another cluster"
	// foreignGrants must never be moved aside by --rejoin.
	foreignGrants defect = "of another cluster, in which it has granted locks"
	restored      defect = "restored beside its cluster"
	imaged        defect = "copied from a sole voter"
)

// process is one run of the server program. Its goroutines report through the last fields.
type process struct {
	sockets *sockets
	started time.Time
	cancel  context.CancelFunc
	caller  *worker // nil if the machine is not called

	killed atomic.Bool
	leads  atomic.Bool // the last leader that it has logged is itself
	server atomic.Pointer[grpcserver.Server]
	events chan event // until the world has seen them
	exit   atomic.Pointer[error]
}

// event says that a process has logged "serving", or that it was fenced and stays up to rejoin.
type event struct {
	serves identity
	fenced error
}

// ready is what /readyz answers.
func (m *machine) ready() bool {
	if m.process == nil {
		return false
	}
	s := m.process.server.Load()
	return s != nil && s.Ready()
}

// supervise notes what the machine's process has done, and starts one if none runs.
func (w *world) supervise(m *machine) {
	if p := m.process; p != nil {
		exit := p.exit.Load()
		w.observe(m)
		m.dir.wasReady = m.dir.wasReady || m.ready()
		if exit != nil {
			w.trace.printf(m.name, "exits: %v", *exit)
			w.kill(m)
			m.startAt = time.Now().Add(restartDelay)
			w.checkExit(m, *exit)
		}
	}
	if m.retiring && !m.dir.refused.IsZero() {
		w.retire(m)
	}
	if m.process == nil && m.enabled && m.down == 0 && !m.startAt.After(time.Now()) {
		w.launch(m)
	}
}

func (w *world) observe(m *machine) {
	for events := m.process.events; len(events) > 0; {
		if e := <-events; e.fenced != nil {
			w.checkExit(m, e.fenced)
		} else {
			w.checkServing(m, e.serves)
		}
	}
}

func (w *world) launch(m *machine) {
	ctx, cancel := context.WithCancel(w.ctx)
	p := &process{sockets: w.socketsOn(m.host), started: time.Now(), cancel: cancel, events: make(chan event, 64)}
	m.process = p
	name, address := w.nameAndAddress(m)
	o := grpcserver.Options{
		Name: name, Advertise: address, Join: w.joinList(m), Rejoin: m.flags.rejoin,
		PeerSecret: []byte(secretFiles[m.secret]),

		Network: p.sockets, Dir: dataDir, FS: m.dir.disk.mount(&m.slowDisk),
		Clock: w.clock, Date: m.date, Logger: slog.New(serverLog{w.trace, m.name, p}),

		SnapshotBytes: w.plan.snapshotBytes, ReserveBytes: w.plan.reserveBytes,
		SegmentBytes: cmp.Or(w.plan.segmentBytes, 64<<10), // zeroing segments of the default size would take most of the CPU time

		MaxConnections: cmp.Or(w.plan.connections, 1<<20), MaxStreams: 1 << 20, OpenFiles: 16, // the defaults depend on the real process's limits
	}
	if m.flags.container {
		o.Advertise, o.PeerSecret = "", nil
	}
	if len(w.plan.disks) > 0 {
		o.OpenFiles = 2 // each may grow by several sectors when it is synced, which a small reserve must cover
	}
	// A follower's batches stay as far below a segment's size as they are by default.
	testhook.LimitInflightBytes(dataDir, uint64(w.plan.segmentBytes/10))
	if w.configure != nil {
		w.configure(m, &o)
	}
	w.trace.printf(m.name, "starts at %s, --join %v, --rejoin=%t", m.host.ip, o.Join, o.Rejoin)
	w.running.Go(func() {
		err := grpcserver.ErrRestart
		for errors.Is(err, grpcserver.ErrRestart) && ctx.Err() == nil {
			if err = p.serve(ctx, o); errors.Is(err, grpcserver.ErrRestart) && errors.Is(err, grpcserver.ErrFenced) {
				p.events <- event{fenced: err}
			}
		}
		p.exit.Store(&err)
	})
	if m.called {
		p.caller = w.startCaller(ctx, m)
	}
}

// serve does what cmd/server does.
func (p *process) serve(ctx context.Context, o grpcserver.Options) error {
	o.Listener = p.sockets.listen()
	defer o.Listener.Close()
	s, err := grpcserver.OpenContext(ctx, o)
	if err != nil {
		return err
	}
	p.server.Store(s)
	defer p.server.Store(nil)
	defer context.AfterFunc(ctx, func() {
		if p.killed.Load() {
			s.Kill()
		} else {
			s.Stop()
		}
	})()
	return s.Serve()
}

// kill ends the machine's process at once. Its goroutines take a while to return, but they reach
// neither the network nor the disk any more.
func (w *world) kill(m *machine) {
	p := m.process
	if p == nil {
		return
	}
	p.killed.Store(true)
	p.sockets.close()
	m.dir.disk.unmount()
	p.cancel()
	w.observe(m)
	m.process = nil
}

// takeDown kills the server, and keeps it from starting until heal is called.
func (w *world) takeDown(m *machine, how stopKind) (heal func()) {
	m.down++
	if how != powerOff {
		w.kill(m)
		return func() { m.down-- }
	}
	m.off++
	w.net.setOff(m.host, true)
	w.kill(m)
	m.dir.disk.cutPower()
	return func() {
		m.down--
		m.off--
		w.net.setOff(m.host, m.off > 0)
	}
}
