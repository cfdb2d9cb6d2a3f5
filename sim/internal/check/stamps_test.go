package check

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

func TestSuiteRejectsWrongStamps(t *testing.T) {
	receive := func(s *scene, f *dlmv1.ServerFrame) {
		s.On.FrameReceived.Publish(observe.ServerFrame{Client: s.client, Frame: f})
	}
	requireFailures(t, spec.Config{}, []misdeed{
		{"but cluster time was already", func(s *scene) {
			s.open()
			index := s.table.Index()
			s.cluster.proposals[index] = observe.Proposal{At: s.Now()}
			s.wait(time.Second)
			asked := &dlmv1.ClientFrame{Reads: []*dlmv1.Read{{Id: 1}}}
			s.On.FrameSent.Publish(observe.ClientFrame{Client: s.client, Frame: asked})
			receive(s, &dlmv1.ServerFrame{Reads: []*dlmv1.ReadAnswer{{Id: 1, Index: index, Stamp: s.table.Now()}}})
		}},
		{"has a stamp that no committed entry has", func(s *scene) {
			receive(s, &dlmv1.ServerFrame{Notices: []*dlmv1.Notice{{Session: s.open(), Stamp: 77}}})
		}},
	})
}
