package enclosing

import (
	"context"
	"errors"
	"fmt"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli/giveup"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/explain"
)

// disableTimeout is how long `dlm mark --disable` waits for the cluster. The request continues afterwards.
const disableTimeout = 3 * time.Second

// disabling is one request to the cluster to disable the slots of a hold.
type disabling struct {
	why  string
	done chan struct{}
	err  error // valid once done is closed
}

func (d *disabling) inFlight() bool {
	select {
	case <-d.done:
		return false
	default:
		return true
	}
}

// startDisabling sends the job's mark to the cluster. The request lasts until it is answered or the session
// ends, so it outlasts an outage. A job that repeats its mark meanwhile adds no request.
func (m *marks) startDisabling(l *client.Lock) *disabling {
	m.mu.Lock()
	defer m.mu.Unlock()
	if d := m.sending; d != nil && d.inFlight() && d.why == m.machine.Why() {
		return d
	}
	d := &disabling{why: m.machine.Why(), done: make(chan struct{})}
	m.sending = d
	go func() {
		err := l.DisableSlots(context.Background(), d.why)
		m.mu.Lock()
		defer m.mu.Unlock()
		d.err = err
		if err == nil {
			m.machine.Confirmed(d.why)
		}
		close(d.done)
	}()
	return d
}

// disable takes the slots out of service now. It fails only if the hold is lost. After any other failure
// the release disables them.
func (s *Socket) disable(ctx context.Context) error {
	d := s.marks.startDisabling(s.l)
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(giveup.OnServer(disableTimeout)):
		s.warnNotDisabled("no server has answered, and dlm keeps trying")
		return nil
	case <-d.done:
	}
	switch {
	case d.err == nil:
	case s.l.Err() != nil:
		return s.errMarkAfterLoss()
	case errors.Is(d.err, client.ErrUnsupported):
		s.warnNotDisabled("only the release disables them, until all servers run 0.13 or later, without --compatible-with")
	default:
		s.warnNotDisabled("the release will try again: " + explain.Text(d.err))
	}
	return nil
}

func (s *Socket) warnNotDisabled(why string) {
	fmt.Fprintf(stdio.Stderr, "dlm: warning: the job's slots of %q are not disabled yet; %s\n", s.l.Name(), why)
}
