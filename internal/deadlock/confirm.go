package deadlock

import (
	"context"
	"time"
)

// Confirm searches the graph that read returns. If that has a cycle, it reads again after MinAge, or
// after half the time that ctx has left, and reports only a cycle of waits that have lasted.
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
