package pace

import (
	"net"
	"os"
	"runtime"
)

// Yield returns when the goroutines that can run, and those that wait for a connection of l which
// has data, have had their turn.
func Yield(l net.Listener) {
	y := Yielder{Listener: l}
	defer y.Close()
	y.Yield()
}

// Yielder is [Yield] for one goroutine that calls it often. It keeps two file descriptors.
type Yielder struct {
	Listener net.Listener
	r, w     *os.File
}

// Yield is like the function [Yield].
func (y *Yielder) Yield() {
	switch l := y.Listener.(type) {
	case *net.TCPListener, *net.UnixListener:
		y.awaitSockets()
	case interface{ Yield() }: // a simulated network with its own queue
		l.Yield()
	}
	runtime.Gosched()
}

// Close releases the descriptors.
func (y *Yielder) Close() { _, _ = y.r.Close(), y.w.Close() }

// awaitSockets is needed because runtime.Gosched overtakes sockets that the runtime has not polled
// yet. It waits for a pipe that has only just become readable, which the kernel reports after them.
func (y *Yielder) awaitSockets() {
	if y.r == nil {
		y.r, y.w, _ = os.Pipe() // after a failure, SyscallConn fails too
	}
	raw, err := y.r.SyscallConn()
	if err != nil {
		return
	}
	// Read calls the function, waits for the pipe if that returns false, and calls it again. It fails
	// on a system that cannot poll pipes.
	var b [1]byte
	written := 0
	_ = raw.Read(func(uintptr) (done bool) {
		if written > 0 {
			return true
		}
		written, _ = y.w.Write(b[:])
		return written == 0
	})
	_, _ = y.r.Read(b[:written])
}
