package deadlock

import (
	"context"
	"time"
)

// Confirm calls read for a graph of waits, and searches it. If it has a cycle, Confirm reads again
// after MinAge, or after half the time that ctx has left if that is shorter. It reports only a cycle
// whose waits are in both graphs.
func Confirm(ctx context.Context, read func() (*Graph, error)) (Report, error) {
	first, err := read()
	if err != nil || first.Report().Cycle == nil {
		return Report{}, err
	}
	pause := MinAge
	if deadline, ok := ctx.Deadline(); ok {
		pause = min(pause, time.Until(deadline)/2)
	}
	select {
	case <-time.After(pause):
	case <-ctx.Done(): // the next read fails
	}
	second, err := read()
	if err != nil {
		return Report{}, err
	}
	second.IgnoreWaitsNotIn(first)
	return second.Report(), nil
}
