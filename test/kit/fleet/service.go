package fleet

import (
	"context"
	"time"

	"dlm/test/kit/rig"
)

// Service prepares a cluster of a lock service, with its files below dir. It starts nothing and
// writes nothing, because each generator calls it too. With TLS, dir has the files of a rig.MutualTLS.
type Service func(s Settings, dir string) (*Cluster, error)

// Cluster is three server processes, and a way to reach them.
type Cluster struct {
	*rig.Cluster
	// Form creates the cluster after the first start. It may be nil.
	Form func(ctx context.Context) error
	// Leader waits until all members are healthy voters, and returns the leader's number.
	Leader func(ctx context.Context) (int, error)
	// Dial returns a client that is given all three Addresses. A generator overwrites those first.
	Dial func() (Client, error)
	// Counters may be nil.
	Counters func(ctx context.Context) (Counters, error)
}

// Client has connections of its own.
type Client interface {
	// Open starts a session, which outlives ctx.
	Open(ctx context.Context, ttl time.Duration) (Session, error)
	// Leave closes the connections.
	Leave()
}

// Session acquires a lock.
type Session func(ctx context.Context, name string) (Lock, error)

// Lock is a held lock.
type Lock interface {
	// Context ends when the client considers the lock lost.
	Context() context.Context
	Unlock(ctx context.Context) error
}
