package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"dlm/client"
	"dlm/test/conformance/protocol"
)

// worker is one call of Divide.
type worker struct {
	status func() client.WorkerStatus
	stop   context.CancelFunc
	done   chan struct{}
	err    error // set before done is closed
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
		if exists(c.File + "." + c.Text + ".fails") {
			return errors.New("the work fails")
		}
		if err := appendLine(c.File, "start", c.Text, partition, l.Token()); err != nil {
			return err
		}
		<-ctx.Done()
		time.Sleep(stopping)
		for exists(c.File + "." + c.Text + ".hangs") {
			time.Sleep(50 * time.Millisecond)
		}
		return appendLine(c.File, "end", c.Text, partition, l.Token())
	}
	ctx, stop := context.WithCancel(context.Background())
	w := &worker{stop: stop, done: make(chan struct{})}
	w.status = func() client.WorkerStatus { return divider.WorkerStatus(c.Lock) }
	go func() {
		defer close(w.done)
		if c.Permits > 0 {
			w.err = divider.Divide(ctx, c.Lock, int(c.Permits), work)
			return
		}
		w.err = divider.DividePool(ctx, c.Lock, func(ctx context.Context, slot client.Slot, l *client.Lock) error {
			number, err := strconv.Atoi(strings.TrimPrefix(slot.Name, "tenant-"))
			if err != nil {
				return err
			}
			return work(ctx, number, l)
		})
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

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func appendLine(path string, words ...any) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, words...)
	return errors.Join(err, file.Close())
}
