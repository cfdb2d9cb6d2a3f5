package grpcserver

import "errors"

var errKilled = errors.New("grpcserver: killed")

// Kill stops a running server as if its process had crashed, and waits for Serve to return. It
// breaks all connections, finishes no requests and does not mark the log as cleanly closed. The
// data directory can be opened again. Kill is meant for tests.
func (s *Server) Kill() {
	s.inbox.put(event{kind: eventAbort, err: errKilled})
	<-s.done
}
