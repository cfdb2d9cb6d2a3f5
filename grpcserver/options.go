package grpcserver

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/grpcserver/internal/transport"
	"dlm/internal/steady"
	"dlm/wal"
	"dlm/wal/osfs"
	"dlm/wal/vfs"
)

// ErrOptions is wrapped by whatever Options.Validate finds.
var ErrOptions = errors.New("grpcserver: bad option")

// Options configure a server. The zero value of a field means its default.
type Options struct {
	// Listener is where clients connect. Required for Serve, which closes it.
	Listener net.Listener
	// Network resolves and dials the addresses of other servers. Default: the operating system's.
	Network Network
	// Dir is the data directory. Required.
	Dir string
	// FS is where Dir lies. Default: the operating system's files.
	FS vfs.FS
	// Lock takes Dir for this process. Default: osfs.Lock if FS is nil, otherwise nothing.
	Lock func(dir string) (unlock func() error, err error)
	// Clock is a monotonic clock since an arbitrary origin, which the log's stamps and with them all leases go by. Its rate must stay within
	// the drift bound, so no time daemon may slew it. It may stand still while the machine is suspended: that lengthens
	// leases and never shortens one. Default: CLOCK_MONOTONIC_RAW on Linux, or else the runtime's monotonic clock. Timers are the runtime's
	// in any case.
	Clock func() time.Duration
	// Date is the wall clock. Only the first token of a new cluster goes by it. Default: time.Now.
	Date func() time.Time
	// Logger gets a line for what an operator wants to know, none for a single request. Default: discarded.
	Logger *slog.Logger
	// Version is shown to clients and operators.
	Version string

	// Limits seed a new cluster; fields that are 0 take their defaults. Ignored, with a warning if they differ, when Dir holds a
	// cluster.
	Limits *dlmv1.Limits

	// Join lists servers of the cluster to join, as HOST:PORT. A name stands for all of its addresses.
	// With an empty Dir the server joins that cluster, and never bootstraps one by itself. If Dir holds
	// the only voter of another cluster, it is fenced.
	Join []string
	// Rejoin lets a server whose data directory is fenced or corrupt move its contents into a
	// subdirectory and join the cluster that Join names as a new member. See [ErrFenced].
	Rejoin bool
	// Advertise is the address under which clients and other members reach this server. Default: the listener's.
	Advertise string
	// Name is what operators call this server among the members; it may be empty.
	Name string
	// WebNames are names under which HTTP clients reach this server, besides localhost and those that members advertise. Under others
	// it serves them by IP address only: a web page's name may point anywhere.
	WebNames []string
	// PeerSecret is the same for all members. A group that reaches beyond one machine needs it, or TLS: who knows it can read and write
	// everything.
	PeerSecret []byte
	// TLS has all connections encrypted, and clients served only that have a certificate. Default: neither.
	TLS *TLS

	// SnapshotBytes is how much log is written between two snapshots. Default 64 MiB; at least 4 KiB.
	SnapshotBytes uint64
	// ReserveBytes of free disk space are not for appends: below it, and twice the size of a snapshot, they are refused with
	// REASON_DISK_FULL. Default: two segments; at least one.
	ReserveBytes uint64
	// SegmentBytes is the size of a log segment. Default: package wal's.
	SegmentBytes int64

	// InboxBytes limits the requests that were received and not yet taken in by the node. Default 32 MiB; at least 64 KiB.
	InboxBytes int64
	// OutboxBytes limits what waits to be sent on one stream; above it the stream is ended. Default 16 MiB; at least 64 KiB.
	OutboxBytes int64
	// OutboxesBytes limits what waits to be sent on all streams; above it a stream is ended that uses more than an equal share.
	// Default 512 MiB; at least OutboxBytes.
	OutboxesBytes int64
	// MaxConnections limits the connections that are open together. Default: what the process's limit on open files leaves.
	MaxConnections int64
	// OpenFiles limits the data files that are open together, two descriptors each. Default: an eighth of what is left, at most 128.
	OpenFiles int
	// MaxStreams limits the streams that are open together. Default 16384.
	MaxStreams int64
	// MaxCalls limits the unary calls that are under way together. Default 65536.
	MaxCalls int64

	// StopTimeout is how long Stop waits for the disk and for clients. Default 10 s.
	StopTimeout time.Duration

	hazard  func(dir string) (string, error) // of the operating system's files
	near    func(member net.Conn) bool       // it is on this machine
	keys    *keys                            // what TLS names; nil without it
	offline bool                             // the directory is only read for a backup, so it may be fenced
}

func (o Options) credentials() transport.Credentials {
	c := transport.Credentials{Secret: o.PeerSecret}
	if o.keys != nil {
		c.Certificates = o.keys.Store
	}
	return c
}

// maxFrameBytes is the largest message taken from a client, well above one append. gRPC's limit is a little higher, so that
// what a client measures as its frame may get a header.
const (
	maxFrameBytes   = 4 << 20
	maxMessageBytes = maxFrameBytes + 64<<10
)

// Validate says in plain words what is wrong.
func (o Options) Validate() error {
	o = o.withDefaults()
	if o.Dir == "" {
		return fmt.Errorf("%w: a data directory is required", ErrOptions)
	}
	if o.Rejoin && len(o.Join) == 0 {
		return fmt.Errorf("%w: Rejoin needs Join", ErrOptions)
	}
	if _, err := core.New(core.Config{Limits: o.Limits}); err != nil {
		return fmt.Errorf("%w: %w", ErrOptions, err)
	}
	if _, err := openKeys(o); err != nil {
		return err
	}
	for _, c := range []struct {
		what       string
		value, min int64
	}{
		{"bytes between snapshots", int64(min(o.SnapshotBytes, 1<<62)), 4 << 10},
		{"reserved bytes", int64(min(o.ReserveBytes, 1<<62)), o.SegmentBytes},
		{"inbox bytes", o.InboxBytes, 64 << 10},
		{"outbox bytes of a stream", o.OutboxBytes, 64 << 10},
		{"outbox bytes of all streams", o.OutboxesBytes, o.OutboxBytes},
		{"connections", o.MaxConnections, 1},
		{"open files", int64(o.OpenFiles), 1},
		{"streams", o.MaxStreams, 1},
		{"unary calls", o.MaxCalls, 1},
		{"stop timeout in nanoseconds", int64(o.StopTimeout), 1},
	} {
		if c.value < c.min {
			return fmt.Errorf("%w: %s must be at least %d, got %d", ErrOptions, c.what, c.min, c.value)
		}
	}
	return nil
}

func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Network == nil {
		o.Network = systemNetwork{}
	}
	if o.near == nil {
		o.near = oneMachine
	}
	if o.FS == nil {
		o.hazard = osfs.Hazard
		log := o.Logger
		o.FS = osfs.NewTelling(func(cause error) {
			log.Warn("disk I/O is waiting for a free file descriptor: raise the open file limit (ulimit -n, LimitNOFILE=)", "error", cause)
		})
		if o.Lock == nil {
			o.Lock = osfs.Lock
		}
	}
	if o.Lock == nil {
		o.Lock = func(string) (func() error, error) { return func() error { return nil }, nil }
	}
	if o.Clock == nil {
		o.Clock = steady.Awake
	}
	if o.Date == nil {
		o.Date = time.Now
	}
	files, connections := divideFiles(filesLimit())
	setDefault(&o.OpenFiles, files)
	setDefault(&o.MaxConnections, connections)
	setDefault(&o.SnapshotBytes, 64<<20)
	setDefault(&o.SegmentBytes, wal.DefaultSegmentBytes)
	setDefault(&o.ReserveBytes, uint64(2*o.SegmentBytes))
	setDefault(&o.InboxBytes, 32<<20)
	setDefault(&o.OutboxBytes, 16<<20)
	setDefault(&o.OutboxesBytes, 512<<20)
	setDefault(&o.MaxStreams, 16<<10)
	setDefault(&o.MaxCalls, 64<<10)
	setDefault(&o.StopTimeout, 10*time.Second)
	return o
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}
