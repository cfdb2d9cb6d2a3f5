package acquiring

import (
	"context"
	"slices"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/lockview"
)

// permitsAdvice says what to do after client.ErrPermits.
func (f *Flags) permitsAdvice(ctx context.Context, c *client.Client, names []string) string {
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	isPool := func(name string) bool {
		_, err := c.GetPool(ctx, name)
		return err == nil
	}
	switch {
	case f.Pool:
		return "Run 'dlm pools' to see the slots in service"
	case slices.ContainsFunc(names, isPool):
		return "With --pool, a command can get any slot in service. Run 'dlm pools' to see them"
	}
	return "All concurrent holders must use the same --permits, or none. Run 'dlm locks' to see the current value"
}

// describeObstacle says in a sentence why the acquire did not get a lock.
func (f *Flags) describeObstacle(l client.LockInfo) string {
	pool := lockview.PoolOf(l)
	supply := lockview.PoolSupply(pool, f.Permits)
	switch {
	case !f.TakesSlots() || supply == "":
		return describeLock(l)
	case pool.Paused():
		return supply + ": no slot is in service"
	}
	f.putUsableFirst(l)
	return describeLock(l) + "; " + supply
}

// putUsableFirst lets a description of a pool name the holder of a slot that the acquire could have got.
// The acquire has left the queue, so the server no longer explains it.
func (f *Flags) putUsableFirst(l client.LockInfo) {
	usable := func(slot uint64) bool {
		return lockview.PoolOf(l).SlotInService(slot) && (f.Permits == 0 || slot < f.Permits)
	}
	for i, h := range l.Holders {
		if slices.ContainsFunc(client.SlotNumbers(h.GetSlots()), usable) {
			l.Holders[0], l.Holders[i] = h, l.Holders[0]
			return
		}
	}
}
