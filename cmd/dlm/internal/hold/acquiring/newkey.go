package acquiring

import (
	"context"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/view/explain"
)

// When the issuer of a JWT starts to use a new signing key, the servers refuse the JWT until they have
// fetched that key. This file retries the opening of a session meanwhile.

// keyPatience is how long dlm waits for the key without --wait. It is longer than a server's minimum
// interval between two fetches of an issuer's keys.
const keyPatience = 15 * time.Second

// awaitKey calls open under the timeout for opening a session. It tries again if that timeout expires
// because the servers lack the signing key of the client's JWT. ctx must end when --wait expires.
func (f *Flags) awaitKey(ctx context.Context, g *cli.Globals, c *client.Client, open func(context.Context) error) error {
	for began := time.Now(); ; {
		attempt, cancel := f.openContext(ctx, g, c)
		err := open(attempt)
		timedOut := attempt.Err() != nil && ctx.Err() == nil
		cancel()
		if _, missing := explain.MissingKey(err); !missing || !timedOut {
			return err
		}
		if !f.waitsForKey(g, time.Since(began)) {
			return err
		}
	}
}

func (f *Flags) waitsForKey(g *cli.Globals, waited time.Duration) bool {
	switch {
	case f.Wait > 0:
		return true
	case f.Try, g.ConnectGiven:
		return false
	}
	return waited < keyPatience // a job without --wait must not hang while its issuer is down
}
