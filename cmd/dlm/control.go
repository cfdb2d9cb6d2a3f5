package main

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
	"sync"
	"time"

	"dlm/client"
)

// A command under `dlm lock` acts under its hold through a door: a local socket whose other end is the dlm that has the
// session. The session cannot be attached instead, which would fence that dlm off and cost it the lock.
//
//	dlm lock --socket (DLM_HOLD)-- dlm append, rm, renew, lock
//	   |                           (in the command)
//	   +-- session --> server

// envDoor names the door's address.
const envDoor = "DLM_HOLD"

// errand is what comes in by the door, answered by an outcome. Both as JSON, one after the other.
type errand struct {
	Op    string // "append", "delete", "renew", "value" or "enter"
	Token uint64 // the sender believes in
	File  string
	Data  []byte
	Limit time.Duration
	entry // to enter
}

type outcome struct {
	Offset uint64
	Entry  uint64
	Code   int
	Error  string
}

// door is the holder's end.
type door struct {
	l    *client.Lock
	lns  []net.Listener
	dir  string // of the socket that has a path; "" without it
	gate gate
}

// openDoor listens where only processes of this user on this machine are let in.
func openDoor(l *client.Lock) (*door, error) {
	var random [16]byte
	if _, err := rand.Read(random[:]); err != nil {
		return nil, err
	}
	// An abstract name leaves no file behind, and needs none.
	ln, err := net.Listen("unix", "@dlm-"+hex.EncodeToString(random[:]))
	if err != nil {
		return nil, fmt.Errorf("cannot create the control socket: %w", err)
	}
	d := &door{l: l, lns: []net.Listener{ln}}
	d.openPath()
	for _, ln := range d.lns {
		go d.serve(ln)
	}
	return d, nil
}

// openPath adds a socket with a path: abstract names end at the network namespace, in which a command may have one of its own. It is
// in a directory that only this user can enter. Without it the other one does.
func (d *door) openPath() {
	for _, parent := range []string{os.Getenv("XDG_RUNTIME_DIR"), os.TempDir()} {
		if !filepath.IsAbs(parent) || len(parent) > 70 { // a socket's path has at most 107 bytes
			continue
		}
		dir, err := os.MkdirTemp(parent, "dlm-")
		if err != nil {
			continue
		}
		if ln, err := net.Listen("unix", filepath.Join(dir, "hold")); err == nil {
			d.lns, d.dir = append(d.lns, ln), dir
			return
		}
		_ = os.RemoveAll(dir)
	}
}

func (d *door) address() string { return d.lns[0].Addr().String() }

// path is that of the second socket.
func (d *door) path() string {
	if d.dir == "" {
		return ""
	}
	return filepath.Join(d.dir, "hold")
}

func (d *door) close() {
	for _, ln := range d.lns {
		_ = ln.Close()
	}
	if d.dir != "" {
		_ = os.RemoveAll(d.dir)
	}
}

func (d *door) serve(ln net.Listener) {
	for {
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			if samePerson(conn) {
				d.talk(conn)
				return
			}
			_ = json.NewEncoder(conn).Encode(outcome{Code: exitFailed, Error: "the enclosing 'dlm lock' runs as another user and accepts requests only from that user and root"})
		}()
	}
}

// talk does errands one after the other. One whose sender has gone is given up: it must not take effect when nobody expects that any more.
func (d *door) talk(conn net.Conn) {
	ctx, gone := context.WithCancel(context.Background())
	defer gone()
	errands, out := make(chan errand), json.NewEncoder(conn)
	go func() {
		defer close(errands)
		defer gone()
		for in := json.NewDecoder(conn); ; {
			var e errand
			if err := in.Decode(&e); err != nil {
				return
			}
			select {
			case errands <- e:
			case <-ctx.Done():
				return
			}
		}
	}()
	for e := range errands {
		if e.Op == "enter" && e.Token == d.l.Token() {
			d.enter(ctx.Done(), out, e.entry)
			return
		}
		var o outcome
		var err error
		if o.Offset, err = d.run(ctx, e); err != nil {
			o.Code, o.Error = codeOf(err), say(err)
		}
		if err := out.Encode(o); err != nil {
			return
		}
	}
}

// run does not outlive the hold: what it waits for then ends with the session.
func (d *door) run(ctx context.Context, e errand) (offset uint64, err error) {
	if e.Token != d.l.Token() {
		return 0, &exitError{exitLost, fmt.Errorf("token %d is not current for %q; the current token is %d", e.Token, d.l.Name(), d.l.Token())}
	}
	switch e.Op {
	case "append":
		return d.l.Append(ctx, e.File, e.Data)
	case "delete":
		return 0, d.l.Delete(ctx, e.File)
	case "renew":
		return 0, d.l.Renew(ctx, e.Limit)
	case "value":
		return 0, d.l.SetValue(ctx, e.Data)
	}
	return 0, fmt.Errorf("unknown operation %q", e.Op)
}

// enter lets a nested `dlm lock` of the same lock in, until nobody has its connection any more: its command inherits that.
func (d *door) enter(gone <-chan struct{}, out *json.Encoder, e entry) {
	if d.l.Shared() && !e.Shared {
		_ = out.Encode(outcome{Code: exitNotAcquired, Error: fmt.Sprintf("the enclosing 'dlm lock' holds %q with --shared, so a nested command cannot hold it exclusively", d.l.Name())})
		return
	}
	id, ok := d.gate.enter(e, gone)
	if !ok {
		_ = out.Encode(outcome{Code: exitNotAcquired, Error: fmt.Sprintf("another command under the same 'dlm lock' is using %q", d.l.Name())})
		return
	}
	defer d.gate.leave(id)
	if out.Encode(outcome{Entry: id}) == nil {
		<-gone
	}
}

// entry is how a nested `dlm lock` wants to share its caller's hold.
type entry struct {
	Within uint64 // the entry that it was started under; 0: the command itself
	Shared bool
	Try    bool
}

// gate keeps commands apart that were started side by side under one hold and each want the lock. One that was started within another
// is part of it.
type gate struct {
	mu     sync.Mutex
	last   uint64
	inside map[uint64]entry
	left   chan struct{} // closed when somebody leaves
}

func (g *gate) enter(e entry, gone <-chan struct{}) (id uint64, ok bool) {
	for {
		id, left := g.try(e)
		if id != 0 || e.Try {
			return id, id != 0
		}
		select {
		case <-left:
		case <-gone:
			return 0, false
		}
	}
}

func (g *gate) try(e entry) (id uint64, left <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, o := range g.inside {
		if o.Within == e.Within && !(o.Shared && e.Shared) {
			if g.left == nil {
				g.left = make(chan struct{})
			}
			return 0, g.left
		}
	}
	if g.inside == nil {
		g.inside = map[uint64]entry{}
	}
	g.last++
	g.inside[g.last] = e
	return g.last, nil
}

func (g *gate) leave(id uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.inside, id)
	if g.left != nil {
		close(g.left)
		g.left = nil
	}
}

// visitor is the command's end.
type visitor struct {
	conn  net.Conn
	in    *json.Decoder
	out   *json.Encoder
	token uint64
}

// errGone: nobody answers at the door.
var errGone = errors.New("the enclosing 'dlm lock' has exited, or is unreachable from this container")

// visit knocks at the door of a `dlm lock` that this process runs under.
func visit(a above) (*visitor, error) {
	conn, err := net.Dial("unix", a.address)
	if err != nil && a.path != "" {
		conn, err = net.Dial("unix", a.path)
	}
	if err != nil {
		return nil, &exitError{exitLost, fmt.Errorf("%w: %w", errGone, errors.Unwrap(err))}
	}
	return &visitor{conn, json.NewDecoder(conn), json.NewEncoder(conn), a.token}, nil
}

func (v *visitor) send(ctx context.Context, e errand) (uint64, error) {
	o, err := v.ask(ctx, e)
	return o.Offset, err
}

func (v *visitor) ask(ctx context.Context, e errand) (outcome, error) {
	stop := context.AfterFunc(ctx, func() { _ = v.conn.Close() })
	defer stop()
	e.Token = v.token
	var o outcome
	sent := v.out.Encode(e)
	err := v.in.Decode(&o) // who is not let in is told so, whether or not the errand was taken
	switch {
	case ctx.Err() != nil:
		return o, context.Cause(ctx)
	case err != nil:
		return o, &exitError{exitLost, fmt.Errorf("the enclosing 'dlm lock' has exited: %w", errors.Join(sent, err))}
	case o.Code != 0:
		return o, &exitError{o.Code, errors.New(o.Error)}
	}
	return o, nil
}

func (v *visitor) close() { _ = v.conn.Close() }
