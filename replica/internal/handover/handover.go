// Package handover times the steps by which a leader that stops lets its clients connect to its
// successor before it transfers leadership. Many new connections take much longer than an election,
// and no client could get a lock meanwhile.
//
//	leader                      successor                       client
//	names the successor ------> holds new connections <-------- connects to the successor too
//	serves a little longer                                      keeps using the leader
//	transfers leadership -----> leads, greets the clients ----> switches, closes the old connection
package handover

import "time"

const (
	// Timeout is how long a stopping leader tries to transfer leadership.
	Timeout = 2 * time.Second
	// successorHeadStart is how much earlier than the clients the successor is told. Without it,
	// the successor would forward the first clients back to the leader.
	successorHeadStart = 5 * time.Millisecond
	// Clients get minConnectTime to connect to the successor, plus connectTimePerClient for each of
	// them, up to maxConnectTime.
	minConnectTime       = 20 * time.Millisecond
	connectTimePerClient = 500 * time.Microsecond
	maxConnectTime       = 500 * time.Millisecond
	// disconnectTime is how long clients have to close their connections after the transfer. Most
	// do so as soon as the new leader greets them.
	disconnectTime = 50 * time.Millisecond
)

// Handover is the progress of a leader that stops. The zero value has not begun.
type Handover struct {
	successor   uint64        // 0 = not chosen yet
	address     string        // the successor's; "" = unknown, so clients are not told
	clientsTold bool          // the clients have been given the address
	nextStepAt  time.Duration // when to tell the clients, or after that, when to transfer leadership

	closeAt time.Duration // when to close the remaining client connections; 0 = not waiting for them
	hangup  bool          // the client connections must be closed now
}

// Step is what the leader has to do next.
type Step int

const (
	Wait        Step = iota // the successor or the clients are still getting ready
	TellClients             // send them the successor's address
	Transfer                // transfer leadership to the successor
)

// Successor returns the chosen member and its address. The ID is 0 before Choose.
func (h *Handover) Successor() (id uint64, address string) { return h.successor, h.address }

// Choose records the next leader. It reports whether to tell that member, which is needed only if
// clients will connect to it.
func (h *Handover) Choose(now time.Duration, successor uint64, address string, clients int) (tell bool) {
	h.successor, h.address, h.nextStepAt = successor, address, now
	if address == "" || clients == 0 {
		return false
	}
	h.nextStepAt += successorHeadStart
	return true
}

// Next returns the step that is due. The caller must carry it out.
func (h *Handover) Next(now time.Duration, countClients func() int) Step {
	switch {
	case now < h.nextStepAt:
		return Wait
	case h.address == "" || h.clientsTold:
		return Transfer
	}
	h.clientsTold, h.nextStepAt = true, now+connectTime(countClients())
	return TellClients
}

func connectTime(clients int) time.Duration {
	if clients == 0 {
		return 0
	}
	return min(minConnectTime+time.Duration(clients)*connectTimePerClient, maxConnectTime)
}

// Timer returns the time of the next step, if one is scheduled. trying says that the leader still
// tries to transfer leadership.
func (h *Handover) Timer(now time.Duration, trying bool) (at time.Duration, ok bool) {
	if trying && h.nextStepAt > now {
		return h.nextStepAt, true
	}
	return h.closeAt, h.Parting()
}

// LeadershipEnded arranges for the client connections to be closed (TakeHangup), whether or not there
// was a handover. If the clients know the successor, they first get a moment to switch by themselves.
// It returns true in that case.
func (h *Handover) LeadershipEnded(now time.Duration, clients int) (parting bool) {
	if !h.clientsTold || clients == 0 {
		h.hangup = true
		return false
	}
	h.closeAt = now + disconnectTime
	return true
}

// Parting reports whether the former leader is waiting for its clients to disconnect.
func (h *Handover) Parting() bool { return h.closeAt != 0 }

// PollParting ends that wait, and returns true, when the time is up or no client is left.
func (h *Handover) PollParting(now time.Duration, clients int) (ended bool) {
	if !h.Parting() || now < h.closeAt && clients > 0 {
		return false
	}
	h.closeAt, h.hangup = 0, true
	return true
}

// TakeHangup reports, once, that the client connections must be closed.
func (h *Handover) TakeHangup() bool {
	hangup := h.hangup
	h.hangup = false
	return hangup
}

// Succession is the successor's side. The zero value means that no leader has named this member.
type Succession struct {
	predecessor uint64
	expiresAt   time.Duration
}

// Named records a stopping leader's notice that this member is its successor.
func (s *Succession) Named(now time.Duration, by uint64) {
	*s = Succession{predecessor: by, expiresAt: now + 2*maxConnectTime}
}

// Pending reports whether this member is about to take over. leader is the one that it follows, or 0.
func (s *Succession) Pending(now time.Duration, leader uint64) bool {
	return now < s.expiresAt && (leader == s.predecessor || leader == 0)
}
