package check

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/model"
	"dlm/sim/internal/observe"
)

// This file connects the reference model to the events.

// StartToLead bounds the time from the start of a single server until it leads (L5).
const StartToLead = 2 * time.Second

func feedLog(s *Suite) {
	s.On.EntryApplied.Subscribe(func(e observe.Entry) {
		s.Log.Entry(s.Now(), e.Index, e.Stamp, e.Hash, e.Requests, e.Output)
	})
	s.On.Granted.Subscribe(func(g observe.Grant) {
		if g.Acquire != nil {
			s.Log.AsGranted(g.Lock, g.Token, g.Acquire)
		}
	})
	// A server can stop after the faults too, when it finds old corruption. No queue moves meanwhile.
	var lastExit time.Duration
	s.On.ServerExiting.Subscribe(func(observe.Exit) { lastExit = s.Now() })
	s.On.ServerStarted.Subscribe(func(observe.Recovery) { s.Log.Drain.Extend(s.Log, s.Now()-lastExit+StartToLead) })
}

func feedReplies(s *Suite) {
	s.On.RequestSent.Subscribe(func(r observe.Request) { s.replies.Request(s.Now(), r.Request) })
	s.On.NaiveRequestSent.Subscribe(func(r *dlmv1.Request) { s.replies.Request(s.Now(), r) })
	s.On.NaiveAnswerReceived.Subscribe(s.replies.Answer)

	stale := staleRefusals{}
	s.On.AnswerSent.Subscribe(func(a observe.ServerAnswer) {
		deposed := s.LeaderID() != a.Server.ID() || s.terms.Later(a.Server.Node().Term())
		stale.Sent(a.Answer, deposed)
	})
	s.On.AnswerReceived.Subscribe(func(a observe.Answer) {
		if !stale.Has(a.Answer) {
			s.replies.Answer(a.Answer)
		}
	})

	ackedAtStart := map[*observe.Call]uint64{}
	s.On.CallMade.Subscribe(func(c *observe.Call) { ackedAtStart[c] = s.replies.Acked })
	s.On.CallEnded.Subscribe(func(r observe.Result) {
		s.checkResult(r, ackedAtStart[r.Call])
		delete(ackedAtStart, r.Call)
	})
}

func feedDenials(s *Suite) {
	denials := model.NewDenials(s.Log)
	s.On.FrameArrived.Subscribe(func(f observe.ArrivedFrame) { denials.Arrived(f.On, f.Frame) })
	s.On.ReadAnswerSent.Subscribe(func(a observe.ServerReadAnswer) { denials.SentRead(a.On, a.ReadAnswer) })
	s.On.AnswerSent.Subscribe(func(a observe.ServerAnswer) {
		if denials.Sent(a.On, a.Answer) {
			s.replies.SessionDenied(a.Answer)
		}
	})
}

// checkResult requires that a call saw everything up to the index that was acknowledged before it (G6).
func (s *Suite) checkResult(r observe.Result, acked uint64) {
	call := r.Call
	if r.Answer != nil {
		s.replies.Ended(model.CallStart{Op: call.Request, Made: call.Began, Acked: acked}, r.Answer)
	}
	if r.Read == nil {
		return
	}
	if r.Read.GetReason() != dlmv1.Reason_REASON_DENIED { // feedDenials has judged a denial
		s.Log.Read(call.Read, r.Read, acked)
	}
	s.replies.Acked = max(s.replies.Acked, r.Read.GetIndex())
}

func feedMembership(s *Suite) {
	if !s.Config.Grows {
		return
	}
	s.On.ServerStepped.Subscribe(func(server observe.Server) {
		node := server.Node()
		changed := s.Members.Update(s.Now(), node.Applied(), node.Members(), server.Table().Members(), s.ProposedAt)
		if changed {
			s.Logf("the members are {%v}", node.Members())
		}
	})
	s.On.DiskLost.Subscribe(func(l observe.DiskLoss) {
		s.Members.DirectoryLost(s.Now(), l.Server.Member(), s.replication.Durable[l.Server.ID()])
	})
}
