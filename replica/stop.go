package replica

// Stop begins a graceful shutdown. The caller must go on calling Flush and performing its effects
// until Idle returns true.
//
// The node refuses new requests with REASON_UNAVAILABLE. A leader with other voters first transfers
// leadership (package handover). It accepts requests until then, and the clients send those that remain
// unanswered to the new leader.
func (n *Node) Stop() {
	n.stopped, n.stoppedAt = true, n.now
	n.clock.stopping = true
	n.dropSnapshot() // it could have to wait for minutes of file writes
}

// Idle reports whether no task is in flight and nothing is waiting to be logged, read or written.
func (n *Node) Idle() bool { return !n.files.Busy() && n.idleBesideFileTask() }

func (n *Node) idleBesideFileTask() bool {
	if n.log.busy || len(n.backups.parts) > 0 {
		return false
	}
	load := n.front.Load()
	if n.stopped {
		if n.hasPeers && !isSoleVoter(n.members.conf, n.cfg.MemberID) {
			// Pending requests may never get a quorum, so wait only for the leadership transfer.
			return !n.handingOver() && !n.Parting()
		}
		// Do not wait for disk space. A batch that does not fit in the log was never acknowledged,
		// and an append that does not fit in its file is in the log.
		if n.log.full || n.files.Full() && load.Requests == 0 {
			return true
		}
	}
	switch {
	case n.log.hasWork() || n.files.HasWork():
		return false
	case !n.stopped && n.files.Backlog().Appends > 0: // after Stop, the next start writes these
		return false
	case load.Requests > 0 || load.Reads > 0:
		return false
	}
	return !n.snap.taking() || n.snap.awaitsAgreement
}
