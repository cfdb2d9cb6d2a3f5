package pace

import (
	"net"
	"os"
	"runtime"
)

// Yield returns when the goroutines that can run, and those that wait for a connection of l which
// has data, have had their turn.
func Yield(l net.Listener) {
	switch l := l.(type) {
	case *net.TCPListener, *net.UnixListener:
		awaitSockets()
	case interface{ Yield() }: // a simulated network with its own queue
		l.Yield()
	}
	runtime.Gosched()
}

// awaitSockets is needed because runtime.Gosched overtakes sockets that the runtime has not polled
// yet. It waits for a pipe that has only just become readable, which the kernel reports after them.
func awaitSockets() {
	r, w, err := os.Pipe()
	if err != nil {
		return
	}
	defer r.Close()
	defer w.Close()
	raw, err := r.SyscallConn()
	if err != nil {
		return
	}
	// Read calls the function, waits for the pipe if that returns false, and calls it again. It fails
	// on a system that cannot poll pipes.
	calls := 0
	_ = raw.Read(func(uintptr) (done bool) {
		calls++
		_ = w.Close()
		return calls > 1
	})
}
