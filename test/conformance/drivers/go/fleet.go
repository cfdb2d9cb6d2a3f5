package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"dlm/client"
	"dlm/test/conformance/protocol"
)

// worker is one call of Divide.
type worker struct {
	stop context.CancelFunc
	done chan struct{}
	err  error // set before done is closed
}

func startWorker(conn *connection, c protocol.Command) (*worker, error) {
	divider, err := conn.withTTL(seconds(c.TTL))
	if err != nil {
		return nil, err
	}
	var stopping time.Duration
	if c.Wait != nil {
		stopping = seconds(*c.Wait)
	}
	work := func(ctx context.Context, partition int, l *client.Lock) error {
		if err := appendLine(c.File, "start", c.Text, partition, l.Token()); err != nil {
			return err
		}
		<-ctx.Done()
		time.Sleep(stopping)
		return appendLine(c.File, "end", c.Text, partition, l.Token())
	}
	ctx, stop := context.WithCancel(context.Background())
	w := &worker{stop: stop, done: make(chan struct{})}
	go func() {
		defer close(w.done)
		w.err = divider.Divide(ctx, c.Lock, int(c.Permits), work)
	}()
	return w, nil
}

func (w *worker) wait() error {
	<-w.done
	return w.err
}

func (w *worker) leave() error {
	w.stop()
	if err := w.wait(); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

func appendLine(path string, words ...any) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, words...)
	return errors.Join(err, file.Close())
}
