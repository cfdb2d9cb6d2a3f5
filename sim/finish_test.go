package sim

import (
	"strings"
	"testing"
	"time"

	"dlm/client/engine"
	"dlm/sim/internal/machine"
	"dlm/sim/internal/observe"
	"dlm/sim/plan"
	"dlm/sim/simdisk"
)

// Each case arranges something that no fault does, in a run of one server without faults.
func TestFinishRejects(t *testing.T) {
	inCalm := func(w *World, f func()) { w.cluster.On.CalmBegan.Subscribe(func(time.Duration) { f() }) }
	for want, arrange := range map[string]func(*World, *machine.Server){
		"after the last fault": func(w *World, s *machine.Server) {
			inCalm(w, func() { s.Exit(machine.Exit{}) })
		},
		"a minute after the last queue has emptied": func(w *World, _ *machine.Server) {
			const unused engine.Call = 1 << 20
			inCalm(w, func() { w.cluster.Clients[0].Track(unused, observe.Call{}, nil) })
		},
		"60 s after all was healed": func(w *World, s *machine.Server) {
			inCalm(w, func() {
				s.Exit(machine.Exit{})
				w.awaitRest()
			})
		},
		"after the last restart": func(w *World, s *machine.Server) {
			inCalm(w, func() {
				w.cluster.On.ServerStarted.Subscribe(func(observe.Recovery) { s.HangDisk(w.Now() + time.Hour) })
			})
		},
		"is the last one after a power cut": func(w *World, s *machine.Server) {
			inCalm(w, func() { s.Hooks = &revertingHooks{s.Hooks, s, s.Disk.Clone(w.cluster.Stream(0))} })
		},
	} {
		p := plan.Expand(1)
		p.Faults = nil
		w := New(p, nil)
		arrange(w, w.cluster.Servers[0])
		if err := w.Run(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the failure is %v, want %q", err, want)
			continue
		}
		t.Attr("failure", w.cluster.Failure.Text)
	}
}

// revertingHooks makes a server restart from an older copy of its disk.
type revertingHooks struct {
	machine.Hooks
	server *machine.Server
	older  *simdisk.Disk
}

func (h *revertingHooks) BeforeRecovery() { h.server.RollBack(h.older) }
