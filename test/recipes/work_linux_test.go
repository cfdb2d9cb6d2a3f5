package recipes

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"testing"
)

// envWork names the address of the test. With it, the test binary is a recipe's work.
const envWork = "RECIPES_WORK"

// beWork reports each signal and each ping, and exits with the code that the test sends. A signal
// does not end it, as if it had to clean up. On request, it starts a daemon.
func beWork(address string) {
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM)
	test, err := net.Dial("tcp", address)
	if err != nil {
		os.Exit(1)
	}
	go func() {
		for range signals {
			fmt.Fprintln(test, "signal")
		}
	}()
	for lines := bufio.NewScanner(test); lines.Scan(); {
		if code, err := strconv.Atoi(lines.Text()); err == nil {
			os.Exit(code)
		}
		if lines.Text() == "daemon" {
			startDaemon()
			continue
		}
		fmt.Fprintln(test, "alive")
	}
	os.Exit(1)
}

// startDaemon passes on all inherited descriptors except the standard streams, as most daemons keep them.
func startDaemon() {
	daemon := exec.Command("sleep", "3600")
	daemon.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if daemon.Start() != nil {
		os.Exit(1)
	}
}

// work is the test's side of a recipe's work. It controls the first process. Later ones succeed at once.
type work struct {
	address                     string
	started, signalled, stopped chan struct{}
	pongs                       chan struct{}
	first                       net.Conn // set before started is closed

	mu     sync.Mutex
	starts int
}

func listenForWork(t *testing.T) *work {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	w := &work{
		address: listener.Addr().String(), pongs: make(chan struct{}, 1),
		started: make(chan struct{}), signalled: make(chan struct{}), stopped: make(chan struct{}),
	}
	go w.accept(listener)
	return w
}

func (w *work) accept(listener net.Listener) {
	for {
		process, err := listener.Accept()
		if err != nil {
			return
		}
		w.mu.Lock()
		w.starts++
		w.mu.Unlock()
		if w.first != nil {
			fmt.Fprintln(process, 0)
			_ = process.Close()
			continue
		}
		w.first = process
		close(w.started)
		go w.follow()
	}
}

func (w *work) follow() {
	defer close(w.stopped)
	defer func() { _ = w.first.Close() }()
	reportSignal := sync.OnceFunc(func() { close(w.signalled) })
	for lines := bufio.NewScanner(w.first); lines.Scan(); {
		if lines.Text() == "signal" {
			reportSignal()
		} else {
			w.pongs <- struct{}{}
		}
	}
}

func (w *work) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.starts
}

// runs reports whether the first process was alive at some time during the call.
func (w *work) runs() bool {
	fmt.Fprintln(w.first, "ping")
	select {
	case <-w.pongs:
		return true
	case <-w.stopped:
		return false
	}
}

func (w *work) leaveDaemon() { fmt.Fprintln(w.first, "daemon") }

func (w *work) end(code int) { fmt.Fprintln(w.first, code) }
