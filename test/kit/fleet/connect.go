package fleet

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// witnessTTL outlasts a run, so that the witness is not counted as an expired session.
	witnessTTL = 10 * time.Minute
	// settleTimeout bounds the wait for connections that the clients open in the background.
	settleTimeout = 45 * time.Second

	progressInterval = 5 * time.Second
)

// Start is how the fleet connected.
type Start struct {
	Generators int           `json:"generators"`
	Acquired   int           `json:"locks_acquired"`
	Failed     int           `json:"failed_attempts"`
	Took       time.Duration `json:"took_nanos"`
	// SlowestWrite is that of a witness: a client in a process that is otherwise idle. It shows the
	// servers' delay without the generators'.
	SlowestWrite time.Duration `json:"slowest_write_nanos"`
	Counters     *Counters     `json:"counters,omitempty"`
}

// start connects the fleet beside a witness.
func (m *measurement) start(ctx context.Context) (string, error) {
	witness, session, err := openSession(ctx, m.cluster.Dial, witnessTTL)
	if err != nil {
		return "", err
	}
	defer witness.Leave()
	before := m.counters(ctx)
	during, end := context.WithCancel(ctx)
	slowest := make(chan time.Duration)
	var writes stopwatch
	go func() { slowest <- slowestWrite(during, session, &writes) }()
	err = m.connect(ctx, &writes)
	if err == nil {
		err = m.settle(ctx, m.TTL*2/5) // every client has renewed by then
	}
	end()
	s := &m.Start
	s.SlowestWrite = <-slowest
	report := fmt.Sprintf("%d acquire in %.1f s, %d attempts fail; slowest write outside the generators %d ms",
		s.Acquired, s.Took.Seconds(), s.Failed, s.SlowestWrite.Milliseconds())
	if err != nil {
		return report, err // the servers may be too slow to respond, and the logs say enough
	}
	if c := m.counters(ctx); c != nil && before != nil {
		c.Terms -= before.Terms
		s.Counters = c
		report += fmt.Sprintf("; the servers count %d new terms, %d refusals, %d expired sessions", c.Terms, c.Refused, c.Expired)
	}
	return report, nil
}

// connect returns when every client has acquired its lock, or the fleet is evidently too large.
func (m *measurement) connect(ctx context.Context, writes *stopwatch) error {
	began, printed := time.Now(), time.Now()
	if err := m.fleet.start(m.shares, m.dir, m.cluster.Addresses); err != nil {
		return err
	}
	for sleep(ctx, pollInterval) == nil {
		t, err := m.fleet.tally()
		if err != nil {
			return err
		}
		m.Start = Start{Generators: len(m.shares), Acquired: t.Acquired, Failed: t.Failed, Took: time.Since(began)}
		if time.Since(printed) >= progressInterval {
			printed = time.Now()
			fmt.Printf("%7.0f s %d acquired, %d lost; so far: longest stall of a generator %d ms, slowest write outside %d ms\n",
				m.Start.Took.Seconds(), t.Acquired, t.Lost, m.fleet.longestStall().Milliseconds(), writes.longest().Milliseconds())
		}
		switch {
		case t.Lost > int64(m.Clients/10):
			return errors.New("over a tenth of the fleet lost its lock")
		case t.Acquired == m.Clients:
			return nil
		case m.Start.Took > m.connectTimeout:
			return fmt.Errorf("the fleet did not connect within %v", m.connectTimeout)
		}
	}
	return ctx.Err()
}

// counters returns nil if they are not available.
func (m *measurement) counters(ctx context.Context) *Counters {
	if m.cluster.Counters == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	c, err := m.cluster.Counters(ctx)
	if err != nil {
		fmt.Println("cannot read the servers' counters:", err)
		return nil
	}
	return &c
}

// settle waits until nearly all clients are connected to every member. Otherwise the next phase
// would include their handshakes. It does not fail if they stay away: that is for them to decide.
func (m *measurement) settle(ctx context.Context, atLeast time.Duration) error {
	if err := sleep(ctx, atLeast); err != nil {
		return err
	}
	deadline := time.Now().Add(settleTimeout)
	for {
		now, err := m.usages()
		if err != nil {
			return err
		}
		fewest := m.Clients
		for member, u := range now {
			fewest = min(fewest, u.descriptors-m.empty[member].descriptors)
		}
		const slack = 10 // a member's own descriptors vary
		if fewest+slack >= m.Clients*99/100 {
			return nil
		}
		if time.Now().After(deadline) {
			fmt.Printf("after %v, a member still has only %d connections\n", settleTimeout, fewest)
			return nil
		}
		if err := sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}
