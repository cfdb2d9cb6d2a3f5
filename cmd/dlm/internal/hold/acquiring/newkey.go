package acquiring

import (
	"context"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/view/explain"
)

// keyPatience is longer than a server's minimum interval between two fetches of an issuer's keys.
const keyPatience = 15 * time.Second

// awaitKey calls open within openContext. It repeats that while the servers respond, but lack the
// key of the client's JWT. ctx must end with --wait.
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
	return waited < keyPatience // a job without a limit must not hang while its issuer is down
}
