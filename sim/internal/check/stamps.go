package check

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/observe"
)

// stampChecker holds every answer, read and notice to the rules for clock samples in
// docs/protocol.md (R1). It judges the servers, whatever a client makes of a stamp.
type stampChecker struct {
	*Suite
	stampAt   map[uint64]uint64 // of the committed batches, by index
	committed map[uint64]bool   // their stamps
	firstSent map[message]time.Duration
}

// message identifies a request or a read as its answer does.
type message struct {
	session, sequence uint64
	key               string
	read              uint64
}

func messageOf(session, sequence uint64, key string) message {
	if key != "" {
		return message{key: key}
	}
	return message{session: session, sequence: sequence}
}

func watchStamps(s *Suite) {
	c := &stampChecker{s, map[uint64]uint64{}, map[uint64]bool{}, map[message]time.Duration{}}
	s.On.EntryApplied.Subscribe(func(e observe.Entry) { c.stampAt[e.Index], c.committed[e.Stamp] = e.Stamp, true })
	s.On.RequestSent.Subscribe(func(r observe.Request) { c.requestSent(r.Request) })
	s.On.NaiveRequestSent.Subscribe(c.requestSent)
	s.On.FrameSent.Subscribe(func(f observe.ClientFrame) {
		for _, r := range f.Frame.GetReads() {
			c.sent(message{read: r.GetId()})
		}
	})
	s.On.AnswerReceived.Subscribe(func(a observe.Answer) { c.checkAnswer(a.Answer) })
	s.On.NaiveAnswerReceived.Subscribe(c.checkAnswer)
	s.On.FrameReceived.Subscribe(func(f observe.ServerFrame) {
		for _, a := range f.Frame.GetReads() {
			c.checkRead(a)
		}
		for _, n := range f.Frame.GetNotices() {
			c.checkNotice(n)
		}
	})
}

func (c *stampChecker) requestSent(r *dlmv1.Request) {
	key := string(r.GetOpen().GetKey()) + string(r.GetAttach().GetKey())
	c.sent(messageOf(r.GetSession(), r.GetSequence(), key))
}

func (c *stampChecker) sent(m message) {
	if _, repeated := c.firstSent[m]; !repeated {
		c.firstSent[m] = c.Now()
	}
}

// lastBatch returns the last committed batch up to an index. Raft's own entries have no stamp.
func (c *stampChecker) lastBatch(upTo uint64) (index, stamp uint64) {
	for index = min(upTo, c.Log.Index); index > 0; index-- {
		if stamp, isBatch := c.stampAt[index]; isBatch {
			return index, stamp
		}
	}
	return 0, 0
}

func (c *stampChecker) checkAnswer(a *dlmv1.Answer) {
	c.Checked("G2 stamps")
	index, stamp := c.lastBatch(a.GetIndex())
	if a.GetStamp() != stamp {
		c.Fail("G2", "an answer lacks the committed stamp %d of position %d: %v", stamp, a.GetIndex(), a)
	}
	// These two failures need no log entry, so they may have the stamp of an earlier one. No failure is
	// a clock sample.
	unlogged := a.GetReason() == dlmv1.Reason_REASON_INSTANCE_FENCED || a.GetReason() == dlmv1.Reason_REASON_DENIED
	if index == 0 || unlogged {
		return
	}
	sent := c.firstSent[messageOf(a.GetSession(), a.GetSequence(), string(a.GetKey()))]
	if age := sent - c.ProposedAt(index); age > 0 {
		c.Fail("G2", "an answer for session %d was stamped %v before its request was sent: %v", a.GetSession(), age, a)
	}
}

// checkRead relies on the fact that no clock is slower than true time.
func (c *stampChecker) checkRead(a *dlmv1.ReadAnswer) {
	if a.GetReason() != dlmv1.Reason_REASON_OK || a.GetWaits() {
		return
	}
	c.Checked("G2 stamps of reads")
	index, least := c.lastBatch(a.GetIndex())
	if index == a.GetIndex() { // otherwise a change of leader may have stopped cluster time since
		least += uint64(max(c.firstSent[message{read: a.GetId()}]-c.ProposedAt(index), 0))
	}
	if a.GetStamp() < least {
		c.Fail("G2", "a read at position %d has the stamp %d, but cluster time was already %d when it was sent",
			a.GetIndex(), a.GetStamp(), least)
	}
}

func (c *stampChecker) checkNotice(n *dlmv1.Notice) {
	c.Checked("G2 stamps of notices")
	if !c.committed[n.GetStamp()] {
		c.Fail("G2", "a notice for session %d has a stamp that no committed entry has: %v", n.GetSession(), n)
	}
}
