package client

// Client returns the client that opened or attached the session.
func (s *Session) Client() *Client { return s.c }
