package fleethealth

import (
	"cmp"
	"slices"
	"strings"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

const (
	// crashMemory spans two restarts at Kubernetes's longest backoff.
	crashMemory = uint64(10 * time.Minute)
	// leastDeaths keeps two unlucky restarts from counting as a loop.
	leastDeaths   = 3
	maxCrashLoops = 3
)

// origin is what the successive processes of a restarted worker have in common.
type origin struct{ label, who string }

func originOf(label, who string) origin { return origin{withoutPID(label), who} }

// withoutPID removes the end of a library's default label, "PROGRAM HOST pid PID".
func withoutPID(label string) string {
	before, pid, found := strings.CutLast(label, " pid ")
	if found && strings.Trim(pid, "0123456789") == "" {
		return before
	}
	return label
}

// deaths are those of one origin.
type deaths struct {
	loop       *dlmv1.Fleet_CrashLoop
	firstDeath uint64 // the earliest of their last renewals
	lastJoin   uint64
}

// CrashLoops finds the origins whose workers keep dying. ended has the history of NAME/members.
func (j *Judgement) CrashLoops(ended []*dlmv1.EndedHold) (loops []*dlmv1.Fleet_CrashLoop) {
	var all []*deaths
	byOrigin := map[origin]*deaths{}
	count := func(from origin, joined, renewed uint64) {
		d := byOrigin[from]
		if d == nil {
			d = &deaths{loop: &dlmv1.Fleet_CrashLoop{Label: cmp.Or(from.label, from.who)}, firstDeath: renewed}
			byOrigin[from] = d
			all = append(all, d)
		}
		d.loop.Deaths++
		d.loop.LastDied = max(d.loop.LastDied, renewed)
		d.lastJoin = max(d.lastJoin, joined)
		d.firstDeath = min(d.firstDeath, renewed)
	}
	ttl := uint64(0) // the history lacks it, but a fleet's workers usually have the same
	for _, w := range j.workers {
		ttl = w.TTL
		if w.state == dlmv1.Fleet_WORKER_STATE_SILENT {
			count(originOf(w.Label, w.Who), w.Since, w.Expires-w.TTL)
		}
	}
	for _, e := range ended {
		if e.End == dlmv1.EndedHold_END_SESSION_EXPIRED && e.Ended+crashMemory > j.facts.Now {
			joined := e.Ended - e.HeldNanos
			count(originOf(e.Label, e.Who), joined, e.Ended-min(ttl, e.HeldNanos))
		}
	}
	for _, d := range all {
		if d.isLoop() {
			loops = append(loops, d.loop)
		}
	}
	slices.SortStableFunc(loops, func(a, b *dlmv1.Fleet_CrashLoop) int { return cmp.Compare(b.Deaths, a.Deaths) })
	return loops[:min(len(loops), maxCrashLoops)]
}

// isLoop is false for the workers of a host that have died together: none has joined after another's end.
func (d *deaths) isLoop() bool {
	return d.loop.Label != "" && d.loop.Deaths >= leastDeaths && d.lastJoin > d.firstDeath
}
