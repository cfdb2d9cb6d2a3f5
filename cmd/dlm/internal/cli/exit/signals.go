package exit

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
)

// SignalCause is the cause of a context that a signal has cancelled.
type SignalCause struct{ Sig syscall.Signal }

func (s *SignalCause) Error() string {
	return "interrupted by signal " + strconv.Itoa(int(s.Sig)) + ", " + s.Sig.String()
}

// UntilSignal returns a context that the first termination signal cancels. Ignored signals stay
// ignored. Once stop has returned, the context's cause is that signal, if one has arrived.
func UntilSignal() (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	got := make(chan os.Signal, 1)
	for _, sig := range []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM} {
		if !signal.Ignored(sig) {
			signal.Notify(got, sig)
		}
	}
	go func() {
		if sig, ok := <-got; ok {
			cancel(&SignalCause{sig.(syscall.Signal)})
		}
		cancel(nil)
	}()
	return ctx, sync.OnceFunc(func() {
		signal.Stop(got) // it first delivers the signals that the runtime has received
		close(got)
		<-ctx.Done()
	})
}

// SignalOf returns the signal that has cancelled a context of UntilSignal, or nil.
func SignalOf(ctx context.Context) *SignalCause {
	cause, _ := errors.AsType[*SignalCause](context.Cause(ctx))
	return cause
}
