package grpcserver

import (
	"errors"
	"fmt"
	"net"
	"time"

	"dlm/replica/admission"
	"dlm/wal"
)

// drainTimeout is how long a stop waits for clients to take their last frames, once nothing is left to be decided.
const drainTimeout = 2 * time.Second

// shutdown stops gracefully: nothing new, finish what was taken, send it, mark the log, close. A leader first hands over. Until it has, it
// needs its connections to the others, and holds new ones of clients.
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
			if err != nil { // it has failed before it heard of the stop
				return s.fail(err)
			}
			over := make(chan error, 1) // it has stopped already, so there is nothing to hand over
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
		// The disk does not answer, so nothing may touch the store.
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
		s.stopNow() // somebody does not read, or watches health
		<-drained
	}
	s.endDisk()
	s.running.Wait()
	sealed := s.storage.Store.Seal()
	if errors.Is(sealed, wal.ErrFull) {
		// Nothing is lost without it: it only tells the next start that the last batch is whole.
		s.opts.Logger.Warn("cannot mark the log as cleanly closed; stopping anyway", "error", sealed)
		sealed = nil
	}
	if err := errors.Join(sealed, s.storage.Close()); err != nil {
		return fmt.Errorf("grpcserver: closing the data directory: %w", err)
	}
	s.opts.Logger.Info("stopped", "took", inWords(time.Since(began)))
	return nil
}

// fail stops at once, after the node goroutine has ended with a fatal error. The log gets no mark: what the disk holds is for
// the next start to find out.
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
		return err // a task hangs in the disk, and the process ends
	}
}

// stopNow ends all connections, whatever they are doing, and waits for what serves them.
func (s *Server) stopNow() {
	s.cutOnce.Do(func() { close(s.cut) })
	s.mux.CloseAll()
	s.grpc.Stop()
	s.mux.Wait()
}

// endDisk lets the log and the file goroutine end. The node goroutine, which feeds them, has ended.
func (s *Server) endDisk() {
	s.starter.Mesh.Close()
	close(s.loop.logs)
	close(s.loop.files)
}

// restartError is also ErrRestart, without its text.
type restartError struct{ error }

func (e restartError) Unwrap() []error { return []error{e.error, ErrRestart} }
