package sim

import (
	"time"

	"dlm/core"
)

// Members whose programs apply different versions of batches, as long as an upgrade lasts: each server is started so many times with the older one. A
// member that meets a batch of a newer version stops, which fails the run; so the leader may write that only when all are upgraded.

// oldest is what a group writes at first.
func (w *World) oldest() uint64 {
	if w.plan.Config.OldLives > 0 {
		return core.Version1
	}
	return core.NewestVersion
}

// programVersion is the newest version that the server applies in its current life. After the
// lives with version 1, each restart upgrades it by one version.
func (s *server) programVersion() uint64 {
	old := s.w.plan.Config.OldLives
	switch {
	case old == 0:
		return core.NewestVersion
	case s.restarts < old:
		return core.Version1
	}
	return min(core.Version2+uint64(s.restarts-old), core.NewestVersion)
}

// upgraded notes the version of the program that is started now.
func (w *World) upgraded(s *server, version uint64) {
	if s.version != version {
		w.upgrade = w.sim.Now()
	}
	s.version = version
	for _, o := range w.servers {
		if o.up && o.version != version {
			w.count("members of different versions")
			return
		}
	}
}

// wrote notes the version of a batch that takes effect.
func (w *World) wrote(version uint64) {
	w.written = w.sim.Now()
	if w.version != 0 && version > w.version {
		w.count("a group goes on with a newer version")
	}
	w.version = max(w.version, version)
}

// heardAll is how long the leader may take to hear from all members that they are upgraded,
// once no fault keeps one of them silent.
const heardAll = 3 * time.Second

// raised requires that a group whose members are all upgraded has gone on with the newer version, if it has gone on.
func (w *World) raised() {
	if len(w.servers) == 1 || w.written < max(w.upgrade, w.faultsEnded)+heardAll {
		return
	}
	all := uint64(core.NewestVersion)
	for _, s := range w.servers {
		all = min(all, s.version)
	}
	w.checked("G5 versions")
	if w.version < all {
		w.fail("G5", "all members apply version %d, and the group still writes version %d", all, w.version)
	}
}
