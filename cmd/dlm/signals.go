package main

import (
	"context"
	"os"
	"os/signal"
	"strconv"
	"sync/atomic"
	"syscall"
)

// signalCause is the cause of a context that a signal has cancelled.
type signalCause struct{ sig syscall.Signal }

func (s *signalCause) Error() string {
	return "interrupted by signal " + strconv.Itoa(int(s.sig)) + ", " + s.sig.String()
}

// untilSignal returns a context that the first termination signal cancels. Ignored signals stay
// ignored.
func untilSignal() (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	got := make(chan os.Signal, 1)
	for _, sig := range []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM} {
		if !signal.Ignored(sig) {
			signal.Notify(got, sig)
		}
	}
	go func() {
		select {
		case sig := <-got:
			cancel(&signalCause{sig.(syscall.Signal)})
		case <-ctx.Done():
		}
	}()
	return ctx, func() { signal.Stop(got); cancel(nil) }
}

// isTermination reports whether a signal asks dlm to exit.
func isTermination(sig os.Signal) bool {
	return sig == syscall.SIGTERM || sig == syscall.SIGINT || sig == syscall.SIGHUP || sig == syscall.SIGQUIT
}

// recordTermination relays signals, and records whether any of them asked dlm to exit.
func recordTermination(arriving <-chan os.Signal) (signals <-chan os.Signal, terminated *atomic.Bool) {
	relayed := make(chan os.Signal, cap(arriving))
	terminated = new(atomic.Bool)
	go func() {
		for sig := range arriving {
			if isTermination(sig) {
				terminated.Store(true)
			}
			relayed <- sig
		}
	}()
	return relayed, terminated
}
