package pace

import (
	"net"
	"os"
	"runtime"
)

// Yield returns once the other goroutines have had a chance to run: those that are runnable, and those
// that are blocked on a connection of l that has data.
func Yield(l net.Listener) {
	y := Yielder{Listener: l}
	defer y.Close()
	y.Yield()
}

// Yielder does the work of [Yield] for one goroutine that yields often. It keeps a pipe open between
// calls.
type Yielder struct {
	Listener net.Listener
	r, w     *os.File
}

// Yield returns once the runnable goroutines, and the readers of sockets that have data, have had a
// chance to run.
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

// awaitSockets returns once the runtime has woken the readers of all sockets that have data now.
// runtime.Gosched alone would overtake sockets that the runtime has not polled yet. So this makes a pipe
// readable and waits for it, because the kernel reports the pipe after those sockets.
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
