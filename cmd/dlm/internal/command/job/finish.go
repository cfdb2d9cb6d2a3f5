package job

import (
	"errors"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/hold/acquiring"
	"dlm/cmd/dlm/internal/process/supervise"
)

// lostReleaseTimeout is short, because after a loss most likely no server responds.
const lostReleaseTimeout = acquiring.ReleaseTimeout / 5

// ending is how the command under dlm lock has ended.
type ending struct {
	code       int   // its exit status, or supervise.NoCode
	lost       error // why dlm has stopped it, or nil
	started    bool
	outlived   string // names the processes that outlived it, or is ""
	outOfTime  bool   // dlm has stopped its background processes after --linger
	unobserved bool   // see supervise.Result
}

func (e ending) outcome() client.Outcome {
	o := client.Outcome{End: e.end()}
	switch {
	case e.outOfTime:
		o.ExitStatus = new(uint32(exit.Failed))
	case e.code != supervise.NoCode:
		o.ExitStatus = new(uint32(e.code))
	}
	return o
}

func (e ending) end() client.End {
	switch {
	case errors.Is(e.lost, supervise.ErrHoldLimitNear), errors.Is(e.lost, client.ErrHoldLimit):
		return client.OutOfHoldLimit
	case errors.Is(e.lost, supervise.ErrLeaseNear), errors.Is(e.lost, client.ErrExpired):
		return client.OutOfLease
	case e.lost != nil:
		return client.Aborted // the history still shows a revoked lock as revoked
	case !e.started:
		return client.NotStarted
	}
	return client.Finished
}

// finish releases the locks of one session, and tells the cluster how the work under them has ended.
func finish(locks []*client.Lock, o client.Outcome) {
	for _, l := range locks {
		_ = l.SetOutcome(o) // it fails only for an unknown End
	}
	timeout := acquiring.ReleaseTimeout
	if o.End != client.Finished && o.End != client.NotStarted {
		timeout = lostReleaseTimeout
	}
	acquiring.Release(locks[0], timeout)
}
