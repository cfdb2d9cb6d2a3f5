// Package frontend serves a member's clients. It owns the connections, the requests that have no
// response yet, pending reads and watches, and the frames that wait to be sent.
//
//	Receive --> duplicate or refusal ---------------------------------------+
//	        --> request: TakeBatch --> (the host logs and applies) --> Route +--> Drain
//	        --> read: ServeReads --> Host.ReadIndex --> ConfirmReads --------+
//
// A request is logged at most once while it is pending, and every connection that sent a copy gets
// the response. A read is served only after a read index requested since its arrival has been
// applied. The front end reads the lock table but never changes it, and none of its state is
// replicated: when leadership ends, the host calls RefuseAll and clients retry elsewhere.
package frontend

import (
	"fmt"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// Host is what the front end needs from its member. Only ReadIndex may call back into the Frontend,
// and then only ConfirmReads, Route and RefuseAll.
type Host interface {
	// Closed returns why the member takes no requests or reads now, or REASON_OK.
	Closed() (reason dlmv1.Reason, detail string)
	// Admit returns why a new, valid request cannot be logged now, or REASON_OK.
	Admit(r *dlmv1.Request) (reason dlmv1.Reason, detail string)

	// BulkWindow returns how many bytes of large requests may be in flight before further ones must
	// wait.
	BulkWindow() int

	// WriteVersion returns the version of the batches that the leader writes.
	WriteVersion() uint64
	// Applied returns the index of the last applied entry.
	Applied() uint64
	// Stamp returns the current cluster time.
	Stamp() uint64
	// Date returns the wall clock time that a new batch would record, or 0 if it is unknown.
	Date() (unixMillis uint64)
	// Members returns the leader's view of the members.
	Members() []*dlmv1.MemberInfo
	// FillStatus adds what the lock table does not know to a status.
	FillStatus(st *dlmv1.Status)

	// ReadIndex asks Raft for a read index. The host passes the result to ConfirmReads.
	ReadIndex(ctx uint64)
	// ReadFile queues a read. If it returns REASON_OK, the host calls FileReadDone later.
	ReadFile(r FileRead) (reason dlmv1.Reason, detail string)
	// BeginBackup says that the backup from QueueBackup may copy the state now.
	BeginBackup(id uint64)
	// EndBackup refuses the backup from QueueBackup.
	EndBackup(reason dlmv1.Reason, detail string)
}

// Config holds the front end's settings. replica.Config documents them and sets their defaults.
type Config struct {
	EntryBytes                        uint64
	MaxPending, ReadSlice, ReadWindow int
	MaxPendingBytes                   int
	MaxWait, KeepAliveDelay           time.Duration
	Operator                          string
}

// Frontend is the client side of one member. It is not safe for concurrent use.
type Frontend struct {
	cfg  Config
	core *core.Core
	host Host

	requests requestTable
	queued   queuedTable
	conns    connTable
	reads    readQueue
	delay    time.Duration // see SetDelay
}

// New returns a front end without connections.
func New(cfg Config, table *core.Core, host Host) *Frontend {
	f := &Frontend{cfg: cfg, core: table, host: host}
	f.requests.init()
	f.queued.init()
	f.conns.init()
	return f
}

// Proposal identifies the requests of one batch. The zero value stands for a batch that another
// leader proposed.
type Proposal struct {
	requests []*pending
}

// HasBulk reports whether the batch has a large request. Large requests come last in a batch.
func (p Proposal) HasBulk() bool {
	return len(p.requests) > 0 && p.requests[len(p.requests)-1].isBulk()
}

// OrphanedBytes returns the size of the batch's requests whose connections have all ended. It omits
// Abandon requests, which never have a connection, because the next leader would log them again.
func (f *Frontend) OrphanedBytes(p Proposal) (bytes int) {
	isLive := func(conn uint64) bool { return f.conns.live[conn] != nil }
	for _, r := range p.requests {
		if len(r.conns) > 0 && !slices.ContainsFunc(r.conns, isLive) {
			bytes += r.size
		}
	}
	return bytes
}

// BatchDue reports whether the waiting requests are worth a log entry.
func (f *Frontend) BatchDue(now time.Duration) bool {
	return f.requests.ready(now, f.cfg.KeepAliveDelay, f.host.BulkWindow())
}

// KeepAlivesDue returns when a batch is due, if only keep-alives are waiting.
func (f *Frontend) KeepAlivesDue() (at time.Duration, ok bool) {
	since, ok := f.requests.keepAlivesSince()
	return since + f.cfg.KeepAliveDelay, ok
}

// TakeBatch moves the next requests and their callers into batch. The host passes the result to
// Route once it has applied the batch.
func (f *Frontend) TakeBatch(batch *dlmv1.Batch) Proposal {
	asked := f.requests.take(f.cfg.EntryBytes, f.host.BulkWindow())
	batch.Requests = make([]*dlmv1.Request, len(asked))
	for i, p := range asked {
		batch.Requests[i] = p.req
		if p.principal != "" {
			if batch.Callers == nil {
				batch.Callers = make([]string, len(asked))
			}
			batch.Callers[i] = p.principal
		}
	}
	return Proposal{asked}
}

// ConfirmReads takes Raft's response to Host.ReadIndex.
func (f *Frontend) ConfirmReads(ctx, index uint64) { f.reads.confirmed(ctx, index) }

// QueueBackup has Host.BeginBackup called at the point at which a read would be served.
func (f *Frontend) QueueBackup(id uint64) {
	f.reads.fresh = append(f.reads.fresh, readRequest{conn: id, backup: true})
	f.reads.count++
}

// RefuseAll refuses all queued acquires, pending requests and reads, except file reads that the
// host has accepted.
func (f *Frontend) RefuseAll(reason dlmv1.Reason, detail string) {
	f.queued.refuseAll(f, reason, detail)
	f.requests.refuseAll(f, reason, detail)
	f.reads.refuseAll(f, reason, detail)
}

// Mute sets whether responses and notices to streams are dropped.
func (f *Frontend) Mute(mute bool) { f.conns.mute = mute }

// Drain returns the frames to send, and the connections for which Taken must be called once their
// frames have been sent.
func (f *Frontend) Drain() (frames []Outgoing, await []uint64) {
	await, f.conns.awaits = f.conns.awaits, nil
	return f.conns.drain(), await
}

// Load is the amount of work inside the front end.
type Load struct {
	Connections  int
	Requests     int  // waiting for a batch or in flight; acquires in lock queues do not count
	InFlight     int  // requests in batches that are not applied yet
	BulkInFlight int  // the bytes of the large ones among them
	AppendBytes  int  // the approximate size of the appends among Requests
	NewFiles     int  // how many of those appends may create a file
	Reads        int  // pending, except watches and reads held back by flow control
	ReadsWait    bool // some reads wait for a read index, or for it to be applied
	ReadsReady   bool // ServeReads has more to serve now
}

// Load returns the current load in constant time.
func (f *Frontend) Load() Load {
	return Load{
		Connections:  len(f.conns.live),
		Requests:     f.requests.unlogged(),
		InFlight:     f.requests.inFlight,
		BulkInFlight: f.requests.bulkInFlight,
		AppendBytes:  f.requests.appendBytes,
		NewFiles:     f.requests.newFiles,
		Reads:        f.reads.count,
		ReadsWait:    len(f.reads.groups)+len(f.reads.fresh) > 0,
		ReadsReady:   len(f.reads.ready) > 0,
	}
}

// Streams counts the connections that are not unary calls.
func (f *Frontend) Streams() int { return f.conns.streams() }

// Answers returns the counts of all responses so far.
func (f *Frontend) Answers() Answers { return f.conns.counts }

// QuotaRefusals returns how many of the "overloaded" responses were caused by a quota of requests.
func (f *Frontend) QuotaRefusals() uint64 { return f.conns.rates.refused }

// broken is the panic value for a violated invariant. No client input can cause one.
func broken(format string, args ...any) error {
	return fmt.Errorf("replica: broken invariant: %s", fmt.Sprintf(format, args...))
}
