package check

import (
	"strconv"
	"strings"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// named is the name of who asks; the log has the beginning of his token's hash behind it.
func named(caller string) string {
	name, _, _ := strings.Cut(caller, "\x00")
	return name
}

// lapsed says whether a caller is known by a token that does not count any more.
func lapsed(text, caller string) bool {
	name, id, byToken := strings.Cut(caller, "\x00")
	if !byToken {
		return false
	}
	for _, line := range strings.Split(text, "\n") {
		if f := strings.Fields(line); len(f) == 3 && f[0] == name && f[1] == "token" && strings.HasPrefix(f[2], id) {
			return false
		}
	}
	return true
}

// proven: a session goes by what its client has proved last.
func (l *LogChecker) proven(s *LogSession) {
	if !lapsed(l.Rights.text, l.Rights.caller) {
		s.who = l.Rights.caller
	}
}

// restricts says whether the rights allow anything: then they deny all else.
func restricts(text string) bool {
	for _, line := range strings.Split(text, "\n") {
		if f := strings.Fields(line); len(f) > 1 && f[1] != "quota" && f[1] != "token" {
			return true
		}
	}
	return false
}

// quota is how much of something a client may have; 0: any number.
func (l *logRights) quota(caller, of string) uint64 {
	if named(caller) == "" {
		return 0
	}
	for _, line := range strings.Split(l.text, "\n") {
		f := strings.Fields(line)
		if len(f) < 3 || f[1] != "quota" || f[0] != named(caller) && f[0] != "*" {
			continue
		}
		for _, field := range f[2:] {
			if number, ok := strings.CutPrefix(field, of+"="); ok {
				n, _ := strconv.ParseUint(number, 10, 64)
				return n
			}
		}
	}
	return 0
}

// quotaSpent says whether the client has all that it may have of sessions, locks or waiters.
func (l *LogChecker) quotaSpent(caller, of string) bool {
	most := l.Rights.quota(caller, of)
	if most == 0 {
		return false
	}
	l.w.Checked("G10 quotas")
	return l.clientHas(caller, of) >= most
}

// clientHas counts it in all sessions of the client.
func (l *LogChecker) clientHas(caller, of string) (n uint64) {
	its := map[uint64]bool{}
	for _, s := range l.Sessions {
		its[s.ID] = !s.Ended && named(s.who) == named(caller)
		n += bit(its[s.ID] && of == "sessions")
		if its[s.ID] && of == "locks" && l.version >= core.Version3 {
			n += uint64(len(l.unconfirmed(s)))
		}
	}
	for _, k := range l.Locks {
		n += bit(of == "locks" && k.chargedTo(caller))
		for _, h := range k.Holds {
			n += bit(of == "locks" && (its[h.Session] || h.Kept() && h.keptWho == named(caller)))
		}
		for _, w := range k.queue {
			n += bit(its[w.session] && !w.gone && of != "sessions")
		}
	}
	return n
}

// chargedTo says whether the lock is in a lock-delay that counts for the client.
func (k *logLock) chargedTo(caller string) bool { return k.delayed > 0 && k.delayOf == named(caller) }

// withinQuota checks what a client has after it was given something.
func (l *LogChecker) withinQuota(caller, of string) {
	if most := l.Rights.quota(caller, of); most != 0 {
		l.bounded(of+" of "+named(caller), l.clientHas(caller, of), most)
	}
}

// requestCount counts a client's logged requests since its quota took effect.
type requestCount struct {
	version uint64
	from    time.Duration
	n       uint64
}

// tooFast checks that a client makes no more requests a second than it may, in the long run. What it has sent before the quota was set does not
// count, nor what is only refused.
func (l *LogChecker) tooFast(r *dlmv1.Request) {
	w, ok := l.w.(interface{ Begun() uint64 })
	who := named(l.Rights.caller)
	most := l.Rights.quota(who, "requests")
	if !ok || most == 0 {
		return
	}
	p := l.Rights.paces[who]
	if p == nil || p.version != l.Rights.Version {
		p = &requestCount{version: l.Rights.Version, from: l.trueNow}
		if l.Rights.paces == nil {
			l.Rights.paces = map[string]*requestCount{}
		}
		l.Rights.paces[who] = p
	}
	if sent, _, _ := l.wire.sent(r); sent <= p.from {
		return
	}
	p.n++
	l.w.Checked("G10 requests")
	seconds := (l.trueNow - p.from).Seconds() * (1 + float64(l.rates)/1e6) // by the fastest clock that a server can have
	if float64(p.n) > float64(most)*(seconds+1+float64(w.Begun())) {
		l.w.Fail("G10", "position %d: %q has made %d requests in %.1f s, its quota is %d a second", l.Index, who, p.n, seconds, most)
	}
}
