package client

import (
	"errors"
	"fmt"
	"slices"

	"dlm/internal/reach"
)

var errSilent = errors.New("client: the server did not answer in time")

// cause is why one of the servers is of no use. Calls that fail without a connection name them all.
type cause struct {
	server   int
	endpoint string
	reached  bool // a connection was established
	err      error
}

// blame replaces a server's cause, and publishes them all. What a server has said counts for more
// than a dead address of the same name, and a listed server for more than a learned one.
func (l *loop) blame(c cause) {
	outranks := func(o cause) bool {
		return o.server == c.server && o.endpoint != c.endpoint && o.reached && !c.reached || o.server < l.servers && c.server >= l.servers
	}
	if l.engine.Linked() || slices.ContainsFunc(l.causes, outranks) {
		return
	}
	l.causes = append(slices.DeleteFunc(l.causes, func(o cause) bool { return o.server == c.server || o.server >= l.servers }), c)
	var all error
	for _, c := range l.causes {
		why := c.err
		if name := l.engine.Address(c.server); why == errSilent && c.endpoint != "" && c.endpoint != name {
			why = fmt.Errorf("%s: %w", c.endpoint, why)
		}
		all = reach.Join(all, fmt.Errorf("%s: %w", l.engine.Address(c.server), why))
	}
	l.c.health.Store(&all)
}
