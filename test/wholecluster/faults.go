package wholecluster

import (
	"slices"
	"time"
)

type faultKind string

const (
	isolate     faultKind = "cut off from members and applications"
	minority    faultKind = "cut off from the other members"
	cutLink     faultKind = "cut off from one member"
	cutApps     faultKind = "cut off from the applications"
	resetConns  faultKind = "connections reset"
	crash       faultKind = "process killed"
	powerCut    faultKind = "power cut"
	powerCutAll faultKind = "power cut on all machines"
	slowDisk    faultKind = "slow disk"
	staleDNS    faultKind = "stale DNS"
	slowDNS     faultKind = "slow DNS"
	failingDNS  faultKind = "failing DNS"
)

var faultKinds = []faultKind{
	isolate, isolate, minority, minority, cutLink, cutLink, cutApps, resetConns,
	crash, powerCut, powerCutAll, slowDisk, staleDNS, slowDNS, failingDNS,
}

// inject schedules a step's faults. Those without a delay begin before it returns.
func (w *world) inject(s step) {
	for _, f := range s.faults {
		w.disturb(f.after + f.lasts)
		w.after(f.after, func() {
			m := w.pick(f.machine)
			w.trace.printf("fault", "%s: %s, for %v", m.name, f.kind, f.lasts)
			w.count("fault: " + string(f.kind))
			heals := w.begin(f.kind, m)
			w.after(f.lasts, func() {
				w.trace.printf("fault", "%s: healed: %s", m.name, f.kind)
				for _, heal := range heals {
					heal()
				}
			})
		})
	}
	w.runTimers()
}

// begin starts a fault and returns what ends it.
func (w *world) begin(kind faultKind, m *machine) (heals []func()) {
	var cut []*host
	switch kind {
	case isolate:
		cut = append(hostsOf(w.machines), w.appHost)
	case minority:
		cut = hostsOf(w.machines)
	case cutLink:
		cut = []*host{w.next(m).host}
	case cutApps:
		cut = []*host{w.appHost}
	case resetConns:
		if m.process != nil {
			m.process.sockets.reset()
		}
	case crash:
		heals = append(heals, w.takeDown(m, sigkill))
	case powerCut:
		heals = append(heals, w.takeDown(m, powerOff))
	case powerCutAll:
		for _, m := range w.fleet {
			heals = append(heals, w.takeDown(m, powerOff))
		}
	case slowDisk:
		m.slowDisk.Add(1)
		heals = append(heals, func() { m.slowDisk.Add(-1) })
	case staleDNS:
		heals = append(heals, w.dns.fault(&w.dns.stale))
	case slowDNS:
		heals = append(heals, w.dns.fault(&w.dns.slow))
	case failingDNS:
		heals = append(heals, w.dns.fault(&w.dns.failing))
	}
	for _, h := range cut {
		heals = append(heals, w.net.cut(m.host, h))
	}
	return heals
}

func hostsOf(machines []*machine) (hosts []*host) {
	for _, m := range machines {
		hosts = append(hosts, m.host)
	}
	return hosts
}

// timer is work that the world's goroutine does at a later tick.
type timer struct {
	at time.Time
	f  func()
}

func (w *world) after(d time.Duration, f func()) {
	w.timers = append(w.timers, timer{time.Now().Add(d), f})
}

func (w *world) runTimers() {
	for {
		i := slices.IndexFunc(w.timers, func(t timer) bool { return due(t.at) })
		if i < 0 {
			return
		}
		f := w.timers[i].f
		w.timers = slices.Delete(w.timers, i, i+1)
		f()
	}
}
