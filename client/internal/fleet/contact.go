package fleet

import (
	"errors"
	"time"
)

const (
	// patience covers a failover. A request without an answer for that long means an outage, and an outage
	// that long is logged.
	patience = 5 * time.Second
	// reminderInterval is the time between the warnings about one outage.
	reminderInterval = time.Minute
	// refusalLasts covers the pause before the next join, and that join's round trip.
	refusalLasts = 2 * Pause
)

var errUnanswered = errors.New("the cluster has not answered")

// Contact decides whether a worker is cut off, and when to log that. The zero value is cut off.
type Contact struct {
	reached bool // a lookup was answered
	asking  bool
	askedAt time.Duration

	joining  bool
	joinedAt time.Duration // when the latest join was sent

	refusal   error // of the latest join, or of its session
	refusedAt time.Duration

	isOut  bool // at the latest call of Report
	warnAt time.Duration
	warned bool
}

// Asks records the start of a request that a working cluster answers at once.
func (c *Contact) Asks(now time.Duration) { c.asking, c.askedAt = true, now }

// Answered records the end of a member's request. A refusal is an answer too.
func (c *Contact) Answered() { c.asking, c.reached = false, true }

// Joins records that the worker has a session, and has sent its join. Unless a refusal follows within a
// pause, it waits in the queue.
func (c *Contact) Joins(now time.Duration) { c.asking, c.joining, c.joinedAt = false, true, now }

// Refused records that a join has failed. The next one may wait in the queue, and then has no result that
// could end the outage. So a refusal counts only until that join would have been refused too.
func (c *Contact) Refused(now time.Duration, err error) {
	c.joining, c.refusal, c.refusedAt = false, err, now
}

// Outage returns why the worker is cut off, or nil. disconnected is why its client has no connection.
func (c *Contact) Outage(now time.Duration, disconnected error) error {
	isQueued := c.joining && now >= c.joinedAt+Pause
	switch {
	case disconnected != nil:
		return disconnected
	case c.refusal != nil && now < c.refusedAt+refusalLasts:
		return c.refusal
	case !c.reached && !isQueued, c.asking && now >= c.askedAt+patience:
		return errUnanswered
	}
	return nil
}

// Report takes the present outage, and says whether to warn about it, or to log the end of one that has had
// a warning. Call it once a second.
func (c *Contact) Report(now time.Duration, outage error) (warn, isOver bool) {
	if outage == nil {
		isOver = c.warned
		c.isOut, c.warned = false, false
		return false, isOver
	}
	if !c.isOut {
		c.isOut, c.warnAt = true, now+patience
	}
	if now < c.warnAt {
		return false, false
	}
	c.warnAt, c.warned = now+reminderInterval, true
	return true, false
}
