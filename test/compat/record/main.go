// Record writes what a release leaves behind: data directories, a backup, and the server's last
// responses about them. Package compat opens them with the current server.
//
//	git worktree add /tmp/release COMMIT && scripts/setmodule /tmp/release
//	mkdir -p /tmp/release/test && cp -r test/compat /tmp/release/test/
//	cd /tmp/release && go run ./test/compat/record -out DIR
//	cp deploy/helm/dlm/values.yaml DIR
//
// It calls the service without the client library, and records each request with its response so
// that the test can send it again. For each scenario DIR gets NAME.tar.gz and NAME.json (a
// Recording). backup.gz has the state of stopped.json. cluster.tar.gz has the data directories of
// three members, named 1, 2 and 3. reused.tar.gz is of a server with the default sizes, whose last
// segment ends in stale frames.
//
// A release is recorded once. Only its own code writes what its users have on their disks.
package main

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
	"dlm/grpcserver"
)

// segmentBytes is small, so that a directory of a few dozen requests has several segments and packs small.
const segmentBytes = 16 << 10

// defaultSizes, as the amount of log between snapshots, also leaves the size of segments to the server.
// Only then does it reuse them.
const defaultSizes = 0

// Recording is what was asked, and what the server said last. The messages are protojson.
type Recording struct {
	Exchanges []Exchange        `json:"exchanges"`
	Locks     json.RawMessage   `json:"locks"`    // ReadAnswer of ListLocks
	Sessions  json.RawMessage   `json:"sessions"` // of ListSessions
	Pools     json.RawMessage   `json:"pools"`    // of ListPools
	History   json.RawMessage   `json:"history"`  // of ListHistory
	Files     json.RawMessage   `json:"files"`    // of ListFiles
	Status    json.RawMessage   `json:"status"`   // of GetStatus
	SHA256    map[string]string `json:"sha256"`   // of each file's bytes
}

// Exchange is a logged request and its answer; without one the request was an acquire that still waited.
type Exchange struct {
	Request json.RawMessage `json:"request"`
	Answer  json.RawMessage `json:"answer,omitempty"`
}

func main() {
	var (
		out       = flag.String("out", "", "where to write the recordings")
		serveDir  = flag.String("serve", "", "internal: be the server of this data directory")
		snapshots = flag.Uint64("snapshots", 64<<20, "internal: how much log between snapshots; 0 selects all default sizes")
		join      = flag.String("join", "", "internal: join the cluster of this server")
	)
	flag.Parse()
	err := errors.New("say where to: -out DIR")
	switch {
	case *serveDir != "":
		err = serve(*serveDir, *snapshots, strings.Fields(*join))
	case *out != "":
		err = record(*out)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "record:", err)
		os.Exit(1)
	}
}

// serve is the process that gets killed. Its first line of output is its address.
func serve(dir string, snapshots uint64, join []string) error {
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	const anyPort = "127.0.0.1:0"
	for address := anyPort; ; {
		l, err := net.Listen("tcp", address)
		if err != nil {
			return err
		}
		options := grpcserver.Options{Listener: l, Dir: dir, Join: join}
		if snapshots != defaultSizes {
			options.SegmentBytes, options.SnapshotBytes = segmentBytes, snapshots
		}
		s, err := grpcserver.Open(options)
		if err != nil {
			return err
		}
		if address == anyPort {
			address = l.Addr().String()
			fmt.Println(address)
		}
		stop := context.AfterFunc(ctx, s.Stop)
		if err := s.Serve(); !errors.Is(err, grpcserver.ErrRestart) {
			return err
		}
		stop()
	}
}

// scenario says how the servers of one recording run and end.
type scenario struct {
	name      string
	members   int
	snapshots uint64
	end       os.Signal
}

func record(out string) error {
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	for _, s := range []scenario{
		{"killed", 1, 64 << 20, syscall.SIGKILL},
		{"stopped", 1, 64 << 20, syscall.SIGTERM},
		{"snapshot", 1, 12 << 10, syscall.SIGKILL},
		{"cluster", 3, 12 << 10, syscall.SIGKILL},
		{"reused", 1, defaultSizes, syscall.SIGKILL},
	} {
		if err := s.record(out); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return nil
}

// launch starts a server process and returns its address.
func (s scenario) launch(dir, join string) (server *exec.Cmd, address string, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, "", err
	}
	server = exec.Command(self, "-serve", dir, "-snapshots", fmt.Sprint(s.snapshots), "-join", join)
	server.Stderr = os.Stderr
	said, err := server.StdoutPipe()
	if err != nil {
		return nil, "", err
	}
	if err := server.Start(); err != nil {
		return nil, "", err
	}
	if _, err := fmt.Fscanln(said, &address); err != nil {
		return nil, "", errors.Join(fmt.Errorf("the server does not serve: %w", err), server.Process.Kill())
	}
	return server, address, nil
}

// record runs the servers through the story, ends them, and keeps their directories.
func (s scenario) record(out string) error {
	root, err := os.MkdirTemp("", "record-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(root)
	var servers []*exec.Cmd
	leader := ""
	for i := range s.members {
		dir := root
		if s.members > 1 {
			dir = filepath.Join(root, fmt.Sprint(i+1))
		}
		server, address, err := s.launch(dir, leader)
		if err != nil {
			return err
		}
		defer func() { _ = server.Process.Kill() }()
		servers, leader = append(servers, server), cmp.Or(leader, address)
	}
	cc, err := grpc.NewClient("dns:///"+leader, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer cc.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	t := &teller{ctx: ctx, locks: dlmv1grpc.NewLocksClient(cc), sequences: map[uint64]uint64{}}
	if err := t.run(func() {
		t.awaitVoters(s.members)
		if s.snapshots == defaultSizes {
			t.fillUntilReuse(root)
		}
		t.story(s.snapshots < 1<<20)
		t.awaitVoters(s.members)
		if s.name == "stopped" {
			t.backup(dlmv1grpc.NewAdminClient(cc), filepath.Join(out, "backup.gz"))
		}
	}); err != nil {
		return err
	}
	for _, server := range servers {
		if err := server.Process.Signal(s.end); err != nil {
			return err
		}
	}
	for _, server := range servers {
		if err := server.Wait(); err != nil && s.end != syscall.SIGKILL {
			return err
		}
	}
	b, err := json.Marshal(t.Recording)
	if err != nil {
		return err
	}
	b = bytes.ReplaceAll(b, []byte(`{"request":`), []byte("\n"+`{"request":`)) // a line for each
	if err := os.WriteFile(filepath.Join(out, s.name+".json"), append(b, '\n'), 0o644); err != nil {
		return err
	}
	return pack(root, filepath.Join(out, s.name+".tar.gz"))
}

// teller asks the server, and records. What goes wrong panics with a failure, which run returns.
type teller struct {
	Recording
	ctx       context.Context
	locks     dlmv1grpc.LocksClient
	sequences map[uint64]uint64
}

type failure struct{ error }

func check(err error) {
	if err != nil {
		panic(failure{err})
	}
}

func (t *teller) run(f func()) (err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case failure:
			err = r.error
		default:
			panic(r)
		}
	}()
	f()
	return nil
}

func raw(m proto.Message) json.RawMessage {
	b, err := protojson.Marshal(m)
	check(err)
	return b
}

// open begins a session. Its TTL is the longest, so that it lives on while a test looks at it.
func (t *teller) open(name string, ttl time.Duration) uint64 {
	key := sha256.Sum256([]byte(name))
	return t.openWithKey(key[:16], name, ttl)
}

func (t *teller) openWithKey(key []byte, name string, ttl time.Duration) uint64 {
	r := &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: key, TtlNanos: uint64(ttl), Label: name}}}
	a, err := t.locks.Call(t.ctx, r)
	check(err)
	t.Exchanges = append(t.Exchanges, Exchange{raw(r), raw(a)})
	return a.GetSession()
}

func (t *teller) next(session uint64, r *dlmv1.Request) *dlmv1.Request {
	t.sequences[session]++
	r.Session, r.Instance, r.Sequence = session, 1, t.sequences[session]
	return r
}

// ask makes one request that has to succeed.
func (t *teller) ask(session uint64, r *dlmv1.Request) *dlmv1.Answer {
	a, err := t.locks.Call(t.ctx, t.next(session, r))
	check(err)
	t.Exchanges = append(t.Exchanges, Exchange{raw(r), raw(a)})
	return a
}

// refused makes one that must not.
func (t *teller) refused(session uint64, r *dlmv1.Request) {
	a, err := t.locks.Call(t.ctx, t.next(session, r))
	if err == nil {
		check(fmt.Errorf("this was not refused: %v: %v", r, a))
	}
	for _, detail := range status.Convert(err).Details() {
		if a, ok := detail.(*dlmv1.Answer); ok {
			t.Exchanges = append(t.Exchanges, Exchange{raw(r), raw(a)})
			return
		}
	}
	check(err)
}

func (t *teller) query(r *dlmv1.Read) *dlmv1.ReadAnswer {
	a, err := t.locks.Query(t.ctx, r)
	check(err)
	return a
}

// until asks again and again: what it waits for comes by itself.
func (t *teller) until(what string, is func() bool) {
	for !is() {
		select {
		case <-t.ctx.Done():
			check(fmt.Errorf("waiting until %s: %w", what, t.ctx.Err()))
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// awaitVoters waits until the cluster has n healthy voters that have the whole log.
func (t *teller) awaitVoters(n int) {
	t.until("all members vote", func() bool {
		voters := 0
		index := t.query(&dlmv1.Read{Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}}).GetStatus().GetIndex()
		for _, m := range t.query(&dlmv1.Read{Op: &dlmv1.Read_ListMembers{ListMembers: &dlmv1.ListMembers{}}}).GetMembers() {
			if m.GetVotes() && m.GetWorks() && m.GetIndex() >= index {
				voters++
			}
		}
		return voters == n
	})
}

func (t *teller) wait(session uint64, lock string, mode dlmv1.Mode) {
	t.queue(session, acquire(lock, mode))
}

// queue puts an acquire into the lock's queue and leaves it there.
func (t *teller) queue(session uint64, r *dlmv1.Request) {
	lock := r.GetAcquire().GetLock()
	waiters := func() int {
		return len(t.query(&dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: lock}}}).GetLock().GetWaiters())
	}
	t.next(session, r)
	t.Exchanges = append(t.Exchanges, Exchange{Request: raw(r)})
	before := waiters()
	go func() { _, _ = t.locks.Call(t.ctx, r) }() // ends with the server
	t.until(lock+" is waited for", func() bool { return waiters() > before })
}

func acquire(lock string, mode dlmv1.Mode) *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: &dlmv1.Acquire{Lock: lock, Mode: mode, Value: []byte("value of " + lock)}}}
}

func (t *teller) append(session, token uint64, lock, file string, lines int) {
	var b strings.Builder
	for i := range lines {
		fmt.Fprintf(&b, "%s, line %d of %d\n", file, i, lines)
	}
	t.ask(session, &dlmv1.Request{Op: &dlmv1.Request_Append{Append: &dlmv1.Append{File: file, Lock: lock, Token: token, Data: []byte(b.String())}}})
}

const (
	exclusive = dlmv1.Mode_MODE_EXCLUSIVE
	shared    = dlmv1.Mode_MODE_SHARED
)

// story fills the tables with something of each kind.
func (t *teller) story(withSnapshot bool) {
	const day = 24 * time.Hour
	a, b, c, d := t.open("a", day), t.open("b", day), t.open("c", day), t.open("d", day)
	t.ask(a, &dlmv1.Request{Op: &dlmv1.Request_SetLimits{SetLimits: &dlmv1.SetLimits{Limits: &dlmv1.Limits{
		Files: 1000, MaxLockDelayNanos: uint64(2 * time.Hour), DriftPpm: 20000,
	}}}})

	// Held, with a queue.
	t.ask(a, acquire("jobs/nightly", exclusive))
	t.wait(b, "jobs/nightly", exclusive)
	t.wait(c, "jobs/nightly", exclusive)
	// Shared, with somebody behind.
	t.ask(a, acquire("config", shared))
	t.ask(b, acquire("config", shared))
	t.wait(c, "config", exclusive)
	t.wait(d, "config", shared)
	// Files: one of several blocks, a short one, and one that is gone.
	journal := t.ask(d, acquire("journal", exclusive)).GetToken()
	for range 4 {
		t.append(d, journal, "journal", "journal.log", 150)
	}
	t.append(d, journal, "journal", "short", 1)
	t.append(d, journal, "journal", "deleted", 300)
	t.ask(d, &dlmv1.Request{Op: &dlmv1.Request_Delete{Delete: &dlmv1.Delete{File: "deleted", Lock: "journal", Token: journal}}})
	// Revoked and not confirmed: the next one waits.
	t.ask(b, acquire("revoked", exclusive))
	t.wait(a, "revoked", exclusive)
	t.ask(c, &dlmv1.Request{Op: &dlmv1.Request_Revoke{Revoke: &dlmv1.Revoke{Lock: "revoked", Why: "call Ann"}}})
	// Lost, and in lock-delay.
	r := acquire("delayed", exclusive)
	r.GetAcquire().LockDelayNanos = uint64(2 * time.Hour)
	t.ask(b, r)
	t.ask(c, &dlmv1.Request{Op: &dlmv1.Request_Revoke{Revoke: &dlmv1.Revoke{Lock: "delayed", Now: true}}})
	// With a limit of its own, renewed.
	r = acquire("limited", exclusive)
	r.GetAcquire().HoldLimitNanos = uint64(day)
	limited := t.ask(c, r).GetToken()
	t.ask(c, &dlmv1.Request{Op: &dlmv1.Request_Renew{Renew: &dlmv1.Renew{Lock: "limited", Token: limited}}})
	// A semaphore, several locks in one acquire, a downgrade, and a changed value.
	r = acquire("semaphore", shared)
	r.GetAcquire().Permits, r.GetAcquire().Weight = 5, 2
	t.ask(a, r)
	r = acquire("set/1", exclusive)
	r.GetAcquire().Also = []string{"set/2", "set/3"}
	t.ask(b, r)
	r = acquire("downgraded", shared)
	r.GetAcquire().Replaces = t.ask(c, acquire("downgraded", exclusive)).GetToken()
	t.ask(c, r)
	t.ask(d, &dlmv1.Request{Op: &dlmv1.Request_SetValue{SetValue: &dlmv1.SetValue{Lock: "journal", Token: journal, Value: []byte("changed")}}})
	t.endings(a, b)
	t.pools(c, d)
	t.namedPool(a, b)
	t.comparisons(b, c)
	t.reasons(a)
	t.pinned()
	// Released, refused, cancelled.
	released := t.ask(d, acquire("released", exclusive)).GetToken()
	t.ask(d, &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: "released", Token: released}}})
	r = acquire("jobs/nightly", exclusive)
	r.GetAcquire().WaitNanos = proto.Uint64(0)
	t.refused(d, r)
	t.refused(d, &dlmv1.Request{Op: &dlmv1.Request_Append{Append: &dlmv1.Append{File: "short", Lock: "journal", Token: released, Data: []byte("late")}}})
	t.wait(d, "limited", exclusive)
	t.Exchanges = t.Exchanges[:len(t.Exchanges)-1] // it is answered by the cancel
	t.ask(d, &dlmv1.Request{Op: &dlmv1.Request_Cancel{Cancel: &dlmv1.Cancel{Sequence: t.sequences[d]}}})
	// Sessions that ended: closed, revoked, expired.
	closed, revoked, expired := t.open("closed", day), t.open("revoked", day), t.open("expired", time.Second)
	for i, s := range []uint64{closed, revoked, expired} {
		t.ask(s, acquire(fmt.Sprint("ended/", i), exclusive))
	}
	t.end(revoked, "kept until revoked", &dlmv1.Ending{KeepNanos: minimumHold}) // entries of version 6 free it
	t.ask(closed, &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}})
	t.ask(c, &dlmv1.Request{Op: &dlmv1.Request_RevokeSession{RevokeSession: &dlmv1.RevokeSession{Session: revoked, Now: true}}})
	sessions := &dlmv1.Read{Op: &dlmv1.Read_ListSessions{ListSessions: &dlmv1.ListSessions{}}}
	t.until("a session has expired", func() bool { return len(t.query(sessions).GetSessions()) == 5 })

	table := &dlmv1.Read{Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}}
	if withSnapshot {
		t.until("there is a snapshot", func() bool { return t.query(table).GetStatus().GetSnapshotIndex() > 10 })
		t.append(d, journal, "journal", "journal.log", 10)
		t.ask(d, acquire("after the snapshot", exclusive))
	}
	t.Locks = raw(t.query(&dlmv1.Read{Op: &dlmv1.Read_ListLocks{ListLocks: &dlmv1.ListLocks{}}}))
	t.Sessions = raw(t.query(sessions))
	t.Pools = raw(t.query(&dlmv1.Read{Op: &dlmv1.Read_ListPools{ListPools: &dlmv1.ListPools{}}}))
	t.History = raw(t.query(&dlmv1.Read{Op: &dlmv1.Read_ListHistory{ListHistory: &dlmv1.ListHistory{}}}))
	files := t.query(&dlmv1.Read{Op: &dlmv1.Read_ListFiles{ListFiles: &dlmv1.ListFiles{}}})
	t.Files = raw(files)
	t.Status = raw(t.query(table))
	t.SHA256 = map[string]string{}
	for _, f := range files.GetFiles() {
		read := t.query(&dlmv1.Read{Op: &dlmv1.Read_ReadFile{ReadFile: &dlmv1.ReadFile{File: f.GetFile()}}})
		if uint64(len(read.GetData())) != f.GetLength() {
			check(fmt.Errorf("%s: read %d of %d bytes", f.GetFile(), len(read.GetData()), f.GetLength()))
		}
		sum := sha256.Sum256(read.GetData())
		t.SHA256[f.GetFile()] = hex.EncodeToString(sum[:])
	}
}

// endings adds minimum hold times and declared endings, which need log entries of version 5.
func (t *teller) endings(holder, waiter uint64) {
	t.ask(holder, withMinimum("minimum"))
	t.queue(waiter, withMinimum("minimum"))
	t.end(holder, "kept", &dlmv1.Ending{KeepNanos: minimumHold, ExitStatus: proto.Uint32(3)})
	t.end(holder, "given up", &dlmv1.Ending{Kind: dlmv1.Ending_KIND_LEASE})
}

// pools adds a pool with a disabled slot, a holder and a waiter, which need log entries of version 8.
func (t *teller) pools(holder, waiter uint64) {
	change := func(op *dlmv1.ChangePool) {
		op.Pool = "pool"
		t.ask(holder, &dlmv1.Request{Op: &dlmv1.Request_ChangePool{ChangePool: op}})
	}
	slots := func(weight uint64) *dlmv1.Request {
		r := acquire("pool", shared)
		r.GetAcquire().Pool, r.GetAcquire().Weight = true, weight
		return r
	}
	change(&dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_SET_SIZE, Size: 2})
	t.ask(holder, slots(1))
	change(&dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_DISABLE, Slot: 0})
	change(&dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_DISABLE, Slot: 1, Why: "fan"})
	t.queue(waiter, slots(2)) // before entries of version 8, the next change would reject it
	change(&dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_ENABLE, Slot: 0})
}

// pinned adds a session that refuses a takeover, which needs log entries of version 11.
func (t *teller) pinned() {
	session := t.openWithKey([]byte(dlmv1.PinnedKey+"recorded"), "pinned", 24*time.Hour)
	t.ask(session, acquire("pinned", exclusive))
	attach := &dlmv1.Attach{Key: []byte("another process!")}
	_, err := t.locks.Call(t.ctx, &dlmv1.Request{Session: session, Op: &dlmv1.Request_Attach{Attach: attach}})
	if status.Code(err) != codes.InvalidArgument {
		check(fmt.Errorf("a takeover of a pinned session was not refused as invalid: %w", err))
	}
}

const minimumHold = uint64(12 * time.Hour)

func withMinimum(lock string) *dlmv1.Request {
	r := acquire(lock, exclusive)
	r.GetAcquire().MinHoldNanos = minimumHold
	return r
}

// end acquires a lock with a minimum hold time, and releases it with an ending.
func (t *teller) end(session uint64, lock string, ending *dlmv1.Ending) {
	release := &dlmv1.Release{Lock: lock, Token: t.ask(session, withMinimum(lock)).GetToken(), Ending: ending}
	t.ask(session, &dlmv1.Request{Op: &dlmv1.Request_Release{Release: release}})
}

func (t *teller) backup(admin dlmv1grpc.AdminClient, path string) {
	parts, err := admin.Backup(t.ctx, &dlmv1.BackupRequest{})
	check(err)
	f, err := os.Create(path)
	check(err)
	defer f.Close()
	z, err := gzip.NewWriterLevel(f, gzip.BestCompression)
	check(err)
	for {
		part, err := parts.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		check(err)
		_, err = z.Write(part.GetData())
		check(err)
	}
	check(z.Close())
}

// pack makes one compressed file of a directory.
func pack(dir, path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	z, err := gzip.NewWriterLevel(f, gzip.BestCompression)
	if err != nil {
		return err
	}
	w := tar.NewWriter(z)
	if err := w.AddFS(os.DirFS(dir)); err != nil {
		return err
	}
	return errors.Join(w.Close(), z.Close(), f.Close())
}
