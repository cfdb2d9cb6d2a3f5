package enclosing

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/hold/slotmark"
	"dlm/cmd/dlm/internal/process/supervise"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/internal/steady"
)

// A command under `dlm lock` uses the lock through a control socket, served by the dlm that owns
// the session. Attaching to the session instead would fence that dlm and cost it the lock.
//
//	dlm lock --socket (DLM_HOLD)-- dlm append, rm, renew, mark, lock
//	   |                           (in the command)
//	   +-- session --> server

// EnvControl is the variable that holds the control socket's address.
const EnvControl = "DLM_HOLD"

// Request is answered by one Response. Both are sent as JSON.
type Request struct {
	Op     string // "append", "delete", "renew", "value", "lease", "mark", "enter" or "release"
	Token  uint64 // the token that the sender expects to be current
	File   string
	Data   []byte
	Limit  time.Duration // for "renew": the new hold limit
	Entry                // for "enter"; "mark" uses only Within
	Socket uint64        // for "enter": the sender's supervise.SocketID

	Mark slotmark.Mark // for "mark"
	Why  string

	TokenProof []byte // asks for Response.AcceptedTokens; see proofOf
}

// Response is the enclosing dlm's answer to a Request.
type Response struct {
	Offset uint64        // for "append": where the data begins in the file
	Entry  uint64        // for "enter": the ID that the gate has given the nested command
	Slots  []uint64      // for "enter" the nested command's slots, otherwise the hold's
	Left   time.Duration // of the hold's lease
	Shared bool
	Code   int // the exit code for Error, or 0
	Error  string
	Limit  uint64        // see ExceededLimit
	Named  []client.Slot // describes Slots, for "enter" and "lease"

	// For "release": how the named slots were released.
	Clean, Disabled bool

	AcceptedTokens []string // the JWTs that keep the session alive
}

// limitError is an error that the enclosing `dlm lock` has relayed. limit is the cluster's limit that
// the request exceeded, or 0.
type limitError struct {
	error
	limit uint64
}

// ExceededLimit returns the value of the cluster's limit, such as append-bytes, that a request has
// exceeded. It returns 0 if err is no such rejection.
func ExceededLimit(err error) uint64 {
	if relayed, ok := errors.AsType[limitError](err); ok {
		return relayed.limit
	}
	if rejected, ok := errors.AsType[*client.Error](err); ok && errors.Is(rejected, client.ErrInvalid) {
		return rejected.Answer.GetLimit()
	}
	return 0
}

// Job is what a control socket needs of the job that it serves.
type Job struct {
	// Nested adds the commands that the gate (see gate.go) admits to the job, so that the lock is held
	// until they have ended.
	Nested *supervise.Nested
	// CheckLimit returns an error for a hold limit that is too short for the job.
	CheckLimit func(time.Duration) error
	// Release serves the `dlm release` with this process ID, and calls reply once the locks are released. It
	// is nil unless the hold is detached.
	Release func(pid int, reply func(error))
	// Owner is the process ID of the script or runner that owns a detached hold.
	Owner int
}

// Socket is the server side of the control socket, for one lock.
type Socket struct {
	l     *client.Lock
	lns   []net.Listener
	dir   string // holds the socket that has a path; "" if there is none
	gate  gate
	order requestOrder
	marks marks
	job   Job
	// numbersSlots is set once an exclusive hold treats its lock as a plain semaphore, not a pool. The
	// gate then numbers the slots of nested commands itself.
	numbersSlots atomic.Bool
}

// listenControl opens a control socket that accepts only this user and root. held says how the lock is
// held.
func listenControl(l *client.Lock, held Entry, job Job) (*Socket, error) {
	outer := admitted{Entry: held, slots: l.Slots(), named: l.NamedSlots(), lendable: l.NamedSlots()}
	s := &Socket{l: l, job: job, gate: gate{lock: l.Name(), outer: outer}}
	parents := []string{os.Getenv("XDG_RUNTIME_DIR"), os.TempDir()}
	if abstractSockets {
		var random [16]byte
		if _, err := rand.Read(random[:]); err != nil {
			return nil, err
		}
		// An abstract socket needs no file, and leaves none behind.
		prefix := "@dlm-"
		if job.Release != nil {
			prefix = fmt.Sprint(detachedPrefix, job.Owner, "-")
		}
		ln, err := net.Listen("unix", prefix+hex.EncodeToString(random[:]))
		if err != nil {
			return nil, fmt.Errorf("cannot create the control socket: %w", err)
		}
		s.lns = append(s.lns, ln)
	} else {
		// The path will be the address, so it must not contain the separators of DLM_HELD.
		hasSeparator := func(p string) bool { return strings.ContainsAny(p, ", \t\n") }
		parents = slices.DeleteFunc(append(parents, "/tmp"), hasSeparator)
	}
	s.listenOnPath(parents)
	if len(s.lns) == 0 {
		return nil, errors.New("cannot create the control socket: set TMPDIR to a writable directory with a short path")
	}
	for _, ln := range s.lns {
		go s.serve(ln)
	}
	return s, nil
}

// listenOnPath adds a socket in a private directory below one of parents, if it can. A command in
// another network namespace cannot reach an abstract socket.
func (s *Socket) listenOnPath(parents []string) {
	for _, parent := range parents {
		if !filepath.IsAbs(parent) || len(parent) > 70 { // a socket's path has at most 103 bytes on macOS
			continue
		}
		dir, err := os.MkdirTemp(parent, "dlm-")
		if err != nil {
			continue
		}
		if ln, err := net.Listen("unix", filepath.Join(dir, "hold")); err == nil {
			s.lns, s.dir = append(s.lns, ln), dir
			return
		}
		_ = os.RemoveAll(dir)
	}
}

func (s *Socket) Address() string { return s.lns[0].Addr().String() }

// Path returns the path of the socket that has one, or "".
func (s *Socket) Path() string {
	if s.dir == "" {
		return ""
	}
	return filepath.Join(s.dir, "hold")
}

func (s *Socket) close() {
	for _, ln := range s.lns {
		_ = ln.Close()
	}
	if s.dir != "" {
		_ = os.RemoveAll(s.dir)
	}
}

func (s *Socket) serve(ln net.Listener) {
	for {
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			if pid, trusted := PeerOf(conn); trusted {
				s.handle(conn, pid)
				return
			}
			const refusal = "the enclosing 'dlm lock' runs as another user " +
				"and accepts requests only from that user and root"
			_ = json.NewEncoder(conn).Encode(Response{Code: exit.Failed, Error: refusal})
		}()
	}
}

// handle serves requests in order. It cancels a request whose sender has disconnected, so that the
// request does not take effect unexpectedly later.
func (s *Socket) handle(conn net.Conn, pid int) {
	ctx, gone := context.WithCancel(context.Background())
	defer gone()
	requests, out := make(chan Request), json.NewEncoder(conn)
	go func() {
		defer close(requests)
		defer gone()
		for in := json.NewDecoder(conn); ; {
			var req Request
			if err := in.Decode(&req); err != nil {
				return
			}
			select {
			case requests <- req:
			case <-ctx.Done():
				return
			}
		}
	}()
	for req := range requests {
		if req.Op == "enter" && req.Token == s.l.Token() {
			s.enter(ctx, conn, req, pid)
			return
		}
		if req.Op == "release" && req.Token == s.l.Token() && s.job.Release != nil {
			s.job.Release(pid, func(err error) { _ = out.Encode(s.released(err)) })
			return
		}
		resp := Response{AcceptedTokens: s.acceptedTokens(req.TokenProof)}
		err := s.order.run(ctx, conn, func(ctx context.Context) (err error) {
			resp.Offset, err = s.run(ctx, req)
			return err
		})
		if err != nil {
			resp.Code, resp.Error, resp.Limit = exit.CodeOf(err), explain.Text(err), ExceededLimit(err)
		}
		if end, held := s.l.LeaseEnd(); held {
			resp.Left, resp.Shared, resp.Slots = end-steady.Now(), s.l.Shared(), s.l.Slots()
		}
		if req.Op == "lease" {
			resp.Named = s.gate.outer.named
		}
		if err := out.Encode(resp); err != nil {
			return
		}
	}
}

// run executes a request. Any wait ends with the session at the latest.
func (s *Socket) run(ctx context.Context, req Request) (offset uint64, err error) {
	if req.Token != s.l.Token() {
		return 0, exit.Errorf(exit.Lost, "token %d is not current for %q; the current token is %d",
			req.Token, s.l.Name(), s.l.Token())
	}
	switch req.Op {
	case "append":
		return s.l.Append(ctx, req.File, req.Data)
	case "delete":
		return 0, s.l.Delete(ctx, req.File)
	case "renew":
		if err := s.job.CheckLimit(req.Limit); err != nil {
			return 0, err
		}
		return 0, s.l.Renew(ctx, req.Limit)
	case "value":
		return 0, s.l.SetValue(ctx, req.Data)
	case "mark":
		return 0, s.mark(ctx, req)
	case "lease": // every response reports the lease
		return 0, nil
	}
	return 0, fmt.Errorf("unknown operation %q", req.Op)
}

// enter admits a nested `dlm lock` of the same lock. The admission lasts until that process has exited,
// and until its children, which inherit the connection, have closed it or become daemons. If the job has
// ended, enter does not respond.
func (s *Socket) enter(ctx context.Context, conn net.Conn, req Request, pid int) {
	out := json.NewEncoder(conn)
	if s.l.Shared() && !req.Shared {
		const format = "the enclosing 'dlm lock' holds %q with --shared, so a nested command cannot hold it exclusively"
		_ = out.Encode(Response{Code: exit.NotAcquired, Error: fmt.Sprintf(format, s.l.Name())})
		return
	}
	if err := s.findPool(ctx, req.Entry); err != nil {
		_ = out.Encode(Response{Code: exit.CodeOf(err), Error: explain.Text(err)})
		return
	}
	gone := ctx.Done()
	id, err := s.gate.enter(req.Entry, gone)
	if err != nil {
		_ = out.Encode(Response{Code: exit.CodeOf(err), Error: err.Error()})
		return
	}
	defer s.gate.leave(id)
	step, ok := s.job.Nested.Enter(pid, req.Socket)
	if !ok {
		return
	}
	atWork := func() bool { return step.AtWork(!disconnected(conn) && ctx.Err() == nil) }
	named := s.marks.nestedBegins(id, atWork, s.gate.namedSlotsOf(id))
	defer s.marks.nestedEnded(id)
	if out.Encode(Response{Entry: id, Slots: s.gate.slotsOf(id), Named: named}) == nil {
		step.AwaitConnection(gone)
		step.AwaitExit()
	}
}

// Client is the command's side of the control socket.
type Client struct {
	Conn  net.Conn
	in    *json.Decoder
	out   *json.Encoder
	token uint64
}

// ErrGone means that the control socket does not answer.
var ErrGone = errors.New("the enclosing 'dlm lock' has exited, or is unreachable from this container")

// ErrExited means that the control socket has closed without a response.
var ErrExited = errors.New("the enclosing 'dlm lock' has exited")

// Dial connects to an enclosing `dlm lock`.
func Dial(a Hold) (*Client, error) {
	conn, err := net.Dial("unix", a.Address)
	if err != nil && a.Path != "" {
		conn, err = net.Dial("unix", a.Path)
	}
	if err != nil {
		return nil, exit.Errorf(exit.Lost, "%w: %w", ErrGone, errors.Unwrap(err))
	}
	return &Client{conn, json.NewDecoder(conn), json.NewEncoder(conn), a.Token}, nil
}

func (c *Client) Send(ctx context.Context, req Request) (uint64, error) {
	resp, err := c.RoundTrip(ctx, req)
	return resp.Offset, err
}

// Enter waits until the enclosing `dlm lock` admits this process.
func (c *Client) Enter(ctx context.Context, e Entry) (Response, error) {
	enter := Request{Op: "enter", Entry: e, Socket: supervise.SocketID(c.Conn)}
	if !e.Pool {
		return c.RoundTrip(ctx, enter)
	}
	hold, err := c.RoundTrip(ctx, Request{Op: "lease"})
	if err != nil {
		return hold, err
	}
	resp, err := c.RoundTrip(ctx, enter)
	if resp.Code != 0 {
		err = adviseSeparate(err, e, hold.Named)
	}
	return resp, err
}

func (c *Client) RoundTrip(ctx context.Context, req Request) (Response, error) {
	stop := context.AfterFunc(ctx, func() { _ = c.Conn.Close() })
	defer stop()
	req.Token = c.token
	var resp Response
	sent := c.out.Encode(req)
	err := c.in.Decode(&resp) // a refusal arrives even if sending failed
	switch {
	case ctx.Err() != nil:
		return resp, context.Cause(ctx)
	case err != nil:
		return resp, exit.Errorf(exit.Lost, "%w: %w", ErrExited, errors.Join(sent, err))
	case resp.Code != 0:
		return resp, &exit.Error{Code: resp.Code, Err: limitError{errors.New(resp.Error), resp.Limit}}
	}
	return resp, nil
}

func (c *Client) Close() { _ = c.Conn.Close() }

// Sockets has one socket for each lock.
type Sockets []*Socket

func Listen(locks []*client.Lock, held Entry, job Job) (all Sockets, err error) {
	for _, l := range locks {
		socket, err := listenControl(l, held, job)
		if err != nil {
			all.Close()
			return nil, err
		}
		all = append(all, socket)
	}
	return all, nil
}

func (all Sockets) Close() {
	for _, socket := range all {
		socket.close()
	}
}
