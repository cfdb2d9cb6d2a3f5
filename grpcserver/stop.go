package grpcserver

import (
	"errors"
	"fmt"
	"net"
	"time"

	"dlm/replica/admission"
	"dlm/wal"
)

// drainTimeout is how long a shutdown waits for clients to read their last frames, after the node has
// stopped.
const drainTimeout = 2 * time.Second

// shutdown stops gracefully. It rejects new requests, finishes the accepted ones, sends their
// responses, marks the log as cleanly closed, and closes the directory. A leader first transfers
// leadership. Until then it keeps its connections to the other members, and new client connections
// wait.
func (s *Server) shutdown(node <-chan error) error {
	s.opts.Logger.Info("stopping")
	began := time.Now()
	timeout := time.NewTimer(s.opts.StopTimeout)
	defer timeout.Stop()
	drained := make(chan struct{})
	drain := func() {
		defer close(drained)
		s.mux.Shutdown()
		s.grpc.GracefulStop() // closes the listener, and tells clients to go elsewhere
		s.mux.Wait()
	}
	handsOver, leads := false, make(chan bool, 1)
	if s.inbox.put(event{kind: eventStop, leads: leads}) {
		select {
		case handsOver = <-leads:
		case err := <-node:
			if err != nil { // the node failed before it saw the stop event
				return s.fail(err)
			}
			over := make(chan error, 1) // the node has already stopped: there is nothing to transfer
			over <- nil
			node = over
		}
	}
	if !handsOver {
		go drain()
	}
	select {
	case err := <-node:
		if err != nil {
			return s.fail(err)
		}
	case <-timeout.C:
		// Disk I/O is stuck, so the store must not be sealed or closed.
		s.inbox.put(event{kind: eventAbort, err: ErrStopTimeout})
		<-node
		s.stopNow()
		s.endDisk()
		return fmt.Errorf("%w: disk I/O did not finish within %v", ErrStopTimeout, s.opts.StopTimeout)
	}
	if handsOver {
		go drain()
	}
	select {
	case <-drained:
	case <-time.After(min(drainTimeout, s.opts.StopTimeout)):
		s.stopNow() // a client is not reading, or has a health watch open
		<-drained
	}
	s.endDisk()
	s.running.Wait()
	sealed := s.storage.Store.Seal()
	if errors.Is(sealed, wal.ErrFull) {
		// The mark of a clean shutdown only tells the next start that the last batch is complete. No
		// data is lost without it.
		s.opts.Logger.Warn("cannot mark the log as cleanly closed; stopping anyway", "error", sealed)
		sealed = nil
	}
	if err := errors.Join(sealed, s.storage.Close()); err != nil {
		return fmt.Errorf("grpcserver: closing the data directory: %w", err)
	}
	s.opts.Logger.Info("stopped", "took", inWords(time.Since(began)))
	return nil
}

// fail stops at once, after the node goroutine has ended with a fatal error. It does not mark the log
// as cleanly closed, so the next start has to check what is on disk.
func (s *Server) fail(fatal error) error {
	restart, fatal := s.starter.FenceAfter(fatal, admission.SoleVoter(s.loop.Describe()), s.loop.wasHealthy)
	if restart {
		fatal = restartError{fatal}
	}
	err := fmt.Errorf("grpcserver: fatal: %w", fatal)
	if errors.Is(fatal, ErrRestart) && !errors.Is(fatal, ErrFenced) {
		s.opts.Logger.Info("restarting with the state downloaded from another member")
	} else {
		s.opts.Logger.Error("stopping after a fatal error", "error", fatal)
	}
	if e := s.opts.Listener.Close(); e != nil && !errors.Is(e, net.ErrClosed) {
		err = errors.Join(err, e)
	}
	s.stopNow()
	s.endDisk()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.running.Wait()
	}()
	select {
	case <-ended:
		return errors.Join(err, s.storage.Close())
	case <-time.After(s.opts.StopTimeout):
		return err // a disk task is stuck, and the process is about to exit
	}
}

// stopNow closes all connections at once, and waits for their handlers.
func (s *Server) stopNow() {
	s.cutOnce.Do(func() { close(s.cut) })
	s.mux.CloseAll()
	s.grpc.Stop()
	s.mux.Wait()
}

// endDisk makes the log and file goroutines exit. The node goroutine, which sends them tasks, must have
// ended.
func (s *Server) endDisk() {
	s.starter.Mesh.Close()
	close(s.loop.logs)
	close(s.loop.files)
}

// restartError wraps an error so that it also matches ErrRestart. It keeps the error's own text.
type restartError struct{ error }

func (e restartError) Unwrap() []error { return []error{e.error, ErrRestart} }
