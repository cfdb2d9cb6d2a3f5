package main

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"dlm/client"
	"dlm/test/conformance/protocol"
)

type hold struct {
	ctx     context.Context
	cancel  context.CancelFunc
	lock    *client.Lock
	also    []*client.Lock
	work    context.Context // ends when the code under the lock has to stop
	release func() error

	retryFor time.Duration // bounds its writes and extensions, unless it is 0
}

func newHold() *hold {
	ctx, cancel := context.WithCancel(context.Background())
	return &hold{ctx: ctx, cancel: cancel}
}

func (h *hold) acquire(conn *connection, r protocol.Request) error {
	h.retryFor = conn.retryFor
	opts := optionsOf(r)
	if r.Guarded {
		return h.guard(func(f work) error { return conn.client.Do(h.ctx, r.Lock, f, opts...) })
	}
	session, err := conn.open(h.ctx, seconds(r.TTL))
	if err != nil {
		return err
	}
	if r.Lead != "" {
		return h.guard(func(f work) error { return session.Lead(h.ctx, r.Lock, f, client.Value([]byte(r.Lead))) })
	}
	if len(r.Also) > 0 {
		return h.acquireAll(session, append([]string{r.Lock}, r.Also...), opts)
	}
	h.release = func() error { return h.lock.Unlock(context.Background()) }
	h.lock, err = session.Lock(h.ctx, r.Lock, opts...)
	if err != nil {
		return err
	}
	h.work = h.lock.Context()
	return nil
}

func optionsOf(r protocol.Request) (opts []client.LockOption) {
	if r.Wait != nil {
		opts = append(opts, client.Wait(seconds(*r.Wait)))
	}
	if r.Shared {
		opts = append(opts, client.Shared())
	}
	if r.AtLeast > 0 {
		opts = append(opts, client.AtLeast(seconds(r.AtLeast)))
	}
	if r.HoldLimit > 0 {
		opts = append(opts, client.HoldLimit(seconds(r.HoldLimit)))
	}
	if r.LockDelay > 0 {
		opts = append(opts, client.LockDelay(seconds(r.LockDelay)))
	}
	if r.Background {
		opts = append(opts, client.ReleaseInBackground())
	}
	if r.Permits > 0 {
		opts = append(opts, client.Permits(r.Permits), client.Weight(max(1, r.Weight)))
	}
	if r.Pool {
		opts = append(opts, client.Pool(), client.Weight(max(1, r.Weight)))
	}
	if r.Select != nil {
		opts = append(opts, client.Select(*r.Select))
	}
	return opts
}

// acquireAll treats the locks as one hold, which ends with the first of them.
func (h *hold) acquireAll(session *client.Session, names []string, opts []client.LockOption) error {
	locks, err := session.LockAll(h.ctx, names, opts...)
	if err != nil {
		return err
	}
	work, stop := context.WithCancel(context.Background())
	for _, l := range locks {
		context.AfterFunc(l.Context(), stop)
	}
	h.lock, h.also, h.work = locks[0], locks[1:], work
	h.release = func() (err error) {
		defer stop()
		for _, l := range locks {
			err = errors.Join(err, l.Unlock(context.Background()))
		}
		return err
	}
	return nil
}

func (h *hold) held() bool {
	return h.lock.Held() && !slices.ContainsFunc(h.also, func(l *client.Lock) bool { return !l.Held() })
}

func (h *hold) tokens() (all []string) {
	for _, l := range append([]*client.Lock{h.lock}, h.also...) {
		all = append(all, strconv.FormatUint(l.Token(), 10))
	}
	return all
}

func (h *hold) extend(ctx context.Context, limit time.Duration) (err error) {
	for _, l := range append([]*client.Lock{h.lock}, h.also...) {
		err = errors.Join(err, l.Renew(ctx, limit))
	}
	return err
}

// appendAll waits for each append, because package client gives concurrent ones no order.
func (h *hold) appendAll(ctx context.Context, file string, texts []string) (offsets []uint64, err error) {
	for _, text := range texts {
		offset, err := h.lock.Append(ctx, file, []byte(text))
		if err != nil {
			return nil, err
		}
		offsets = append(offsets, offset)
	}
	return offsets, nil
}

type work = func(context.Context, *client.Lock) error

// guard returns when run has begun its work, which lasts until the release. The work always succeeds,
// so that only the library can report a loss.
func (h *hold) guard(run func(work) error) error {
	begun, finish, done := make(chan *client.Lock), make(chan struct{}), make(chan error, 1)
	go func() {
		done <- run(func(ctx context.Context, l *client.Lock) error {
			h.work = ctx
			begun <- l
			<-finish
			return nil
		})
	}()
	h.release = func() error {
		close(finish)
		return <-done
	}
	select {
	case h.lock = <-begun:
		return nil
	case err := <-done:
		return err
	}
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
