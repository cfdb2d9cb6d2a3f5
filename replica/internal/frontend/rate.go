package frontend

import (
	"fmt"
	"time"
)

// rates holds each client to its quota of requests a second. Whoever leads counts, beginning anew: it bounds what one client costs, and decides
// nothing that has to be the same everywhere. Of what was saved up to a second's worth can be asked for at once.
//
//	since a client asked last, time pays back what its requests cost
//	|--- paid back ---|--- at most a second ahead ---|
//	                 now                            paid
type rates struct {
	paid, former map[string]time.Duration // by client, when all it has asked for is paid back; who is in neither owes nothing
	turned       time.Duration            // when the present one became the former
}

// ask says whether a request may be carried out, and counts it then.
func (r *rates) ask(who string, most uint64, now time.Duration) bool {
	if r.paid == nil || now-r.turned >= time.Second { // nobody owes more than that
		if now-r.turned >= 2*time.Second {
			r.paid = nil
		}
		r.former, r.paid, r.turned = r.paid, map[string]time.Duration{}, now
	}
	paid, ok := r.paid[who]
	if !ok {
		paid = r.former[who]
	}
	paid = max(paid, now) + time.Second/time.Duration(most)
	if paid > now+time.Second {
		return false
	}
	r.paid[who] = paid
	return true
}

// tooFast says why a client that asks too much is refused; "" = it is not.
func (f *Frontend) tooFast(now time.Duration, conn uint64) string {
	who, most, line := f.core.RequestQuota(f.conns.who(conn))
	if most == 0 || f.conns.rates.ask(who, most, now) {
		return ""
	}
	return fmt.Sprintf("%q exceeds its quota of %d requests a second (line %d of the permissions)", who, most, line)
}
