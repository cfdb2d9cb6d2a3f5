package grpcserver

import (
	"context"
	"sync/atomic"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
)

// barrierPatience is how long pass waits for a read. A leader without a quorum cannot complete one.
const barrierPatience = time.Second

// readBarrier confirms that this member leads and has applied every committed entry, by making a
// linearizable read. The listener uses it before it tells a client that no session uses its expired JWT.
// Unauthenticated clients can trigger that, so callers share reads, and only one is in flight.
type readBarrier struct {
	read    func() error  // linearizable
	started atomic.Uint64 // counts the reads; each is identified by its count

	reading   chan struct{} // a mutex whose wait can time out; it guards succeeded
	succeeded uint64        // identifies the latest successful read
}

func newReadBarrier(read func() error) *readBarrier {
	return &readBarrier{read: read, reading: make(chan struct{}, 1)}
}

// pass reports whether a read that began after pass was called has succeeded within barrierPatience.
func (b *readBarrier) pass() bool {
	earlier := b.started.Load()
	ctx, cancel := context.WithTimeout(context.Background(), barrierPatience)
	defer cancel()
	select {
	case b.reading <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	if b.succeeded > earlier {
		<-b.reading
		return true
	}
	passed := make(chan bool, 1)
	go func() { passed <- b.readAndUnlock() }() // outlives ctx, so that slow reads do not pile up
	select {
	case ok := <-passed:
		return ok
	case <-ctx.Done():
		return false
	}
}

func (b *readBarrier) readAndUnlock() bool {
	defer func() { <-b.reading }()
	number := b.started.Add(1)
	if b.read() != nil {
		return false
	}
	b.succeeded = number
	return true
}

// readAnything makes a cheap linearizable read on the server's own behalf.
func (s *Server) readAnything() error {
	read := &dlmv1.Read{Op: &dlmv1.Read_ListFiles{ListFiles: &dlmv1.ListFiles{Limit: 1}}}
	_, err := service{Server: s}.query(withOrigin(context.Background(), replica.Origin{Bookkeeping: true}), read)
	return err
}
