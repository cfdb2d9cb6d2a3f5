package sim

import "dlm/sim/plan"

// Who the clients are, and what they may do. A simulated client has the name that the plan gives it, on each of its connections.

// passed is a connection of a server to another one, which it made for a client.
type passed struct {
	dialler int
	own     uint64
}

// caller is who is at the other end of a server's connection, "" in a plan without rights.
func (w *World) caller(conn uint64) string {
	if !w.plan.Config.Rights {
		return ""
	}
	client, own := w.net.Origin(conn)
	if client < 0 {
		return w.passed[passed{client, own}]
	}
	return plan.CallerName(client)
}

// proved is who the server takes the client at the other end of a connection for.
func (s *server) proved(conn uint64) string {
	name := s.w.caller(conn)
	if s.w.plan.Config.Tokens {
		if caller := s.node.Core().AccessTokens().Caller(plan.AccessToken(name, conn)); caller != "" {
			s.w.count("tokens shown")
			return caller
		}
	}
	return name
}
