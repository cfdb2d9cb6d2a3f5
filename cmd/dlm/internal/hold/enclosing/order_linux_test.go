package enclosing

import (
	"context"
	"crypto/rand"
	"net"
	"testing"
)

// connectedPair returns both ends of a Unix socket. The served end has an unread byte.
func connectedPair(t *testing.T) (sender, served net.Conn) {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	ln, err := net.Listen("unix", "@"+rand.Text())
	must(err)
	defer ln.Close()
	sender, err = net.Dial("unix", ln.Addr().String())
	must(err)
	served, err = ln.Accept()
	must(err)
	_, err = sender.Write([]byte("\n"))
	must(err)
	t.Cleanup(func() {
		sender.Close()
		served.Close()
	})
	return sender, served
}

func TestRequestOfAnExitedCommandDoesNotBegin(t *testing.T) {
	sender, served := connectedPair(t)
	sender.Close()
	var o requestOrder
	if err := o.run(t.Context(), served, func(context.Context) error { return nil }); err == nil {
		t.Error("it has run")
	}
}

func TestRequestOfAnExitedCommandEndsBeforeTheNext(t *testing.T) {
	var o requestOrder
	sender, first := connectedPair(t)
	_, second := connectedPair(t)
	began, ended := make(chan struct{}), make(chan error, 1)
	go o.run(t.Context(), first, func(ctx context.Context) error {
		close(began)
		<-ctx.Done()
		ended <- ctx.Err()
		return ctx.Err()
	})
	<-began
	runsBeside := func() (beside bool) {
		err := o.run(t.Context(), second, func(context.Context) error {
			beside = len(ended) == 0
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return beside
	}
	if !runsBeside() {
		t.Error("the request of a running command was cancelled")
	}
	sender.Close()
	if runsBeside() {
		t.Error("the request of an exited command is still running")
	}
}
