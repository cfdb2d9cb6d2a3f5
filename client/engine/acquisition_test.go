package engine

import (
	"fmt"
	"slices"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// checkIndexes fails if an acquisition has changed without its lock's index.
func checkIndexes(t *testing.T, e *Engine) {
	t.Helper()
	for _, s := range e.sessions {
		for _, l := range s.locks {
			if l.extras == nil {
				continue
			}
			x := &l.extras.index
			for g, list := range x.groups {
				for _, acq := range list {
					if want := x.groupFor(acq); want != group(g) {
						t.Fatalf("%+v is in group %d, want %d", *acq, g, want)
					}
					if acq.releasing != 0 && !slices.Contains(x.byToken[acq.releasing], acq) {
						t.Fatalf("%+v is not listed under its token", *acq)
					}
				}
			}
		}
	}
}

// permitHolder is one session that takes many permits of the semaphore "a".
type permitHolder struct {
	*script
	session   uint64
	lastToken uint64
}

// grantAll answers every request with success, until the engine has nothing left to send. Exclusive
// acquires stay unanswered.
func (p *permitHolder) grantAll() {
	for requests := p.requests(); len(requests) > 0; requests = p.requests() {
		for _, r := range requests {
			switch a := r.GetAcquire(); {
			case a == nil:
				p.logged(p.session, r, &dlmv1.Answer{})
			case isShared(a):
				p.lastToken++
				p.logged(p.session, r, &dlmv1.Answer{Token: p.lastToken})
			}
		}
	}
}

// take acquires n permits at once, and returns their tokens.
func (p *permitHolder) take(n int, wait *uint64) (tokens []uint64) {
	p.t.Helper()
	first := p.lastToken + 1
	for range n {
		p.e.Lock(p.now, 0, p.session, &dlmv1.Acquire{Lock: "a", Mode: dlmv1.Mode_MODE_SHARED, Permits: 1 << 20, WaitNanos: wait})
	}
	p.grantAll()
	for i := range uint64(n) {
		if !p.e.Held(p.now, p.session, "a", first+i) {
			p.t.Fatalf("token %d is not held", first+i)
		}
		tokens = append(tokens, first+i)
	}
	checkIndexes(p.t, p.e)
	return tokens
}

func (p *permitHolder) revoke(tokens []uint64) {
	for _, token := range tokens {
		p.receive(&dlmv1.ServerFrame{Notices: []*dlmv1.Notice{{
			Session: p.session, Kind: dlmv1.Notice_KIND_LOCK_LOST, Lock: "a", Token: token, Reason: dlmv1.Reason_REASON_LOCK_REVOKED,
		}}})
	}
	checkIndexes(p.t, p.e)
}

func (p *permitHolder) unlockOneByOne(tokens []uint64) {
	for _, token := range tokens {
		p.e.Unlock(p.now, 0, p.session, "a", token)
		checkIndexes(p.t, p.e)
		p.grantAll()
	}
}

// The work for a permit does not depend on how many others the session has, or on their states.
func TestPermitsCostLinearWork(t *testing.T) {
	const permits = 500
	for name, use := range map[string]func(p *permitHolder){
		"waiting acquires": func(p *permitHolder) { p.unlockOneByOne(p.take(permits, nil)) },
		"tries":            func(p *permitHolder) { p.unlockOneByOne(p.take(permits, new(uint64))) },
		"background releases": func(p *permitHolder) {
			for _, token := range p.take(permits, nil) {
				p.e.Release(p.now, p.session, "a", token)
			}
			p.take(permits, nil)
		},
		"an exclusive call waits in the client": func(p *permitHolder) {
			tokens := p.take(permits, nil)
			for range 2 {
				p.e.Lock(p.now, 0, p.session, acquire("a"))
			}
			p.unlockOneByOne(tokens)
		},
		"a call waits for revoked holds": func(p *permitHolder) {
			tokens := p.take(permits, nil)
			p.revoke(tokens)
			for range 2 {
				p.e.Lock(p.now, 0, p.session, acquire("a"))
			}
			p.unlockOneByOne(tokens)
		},
		"revoked holds with guarded slots are replaced": func(p *permitHolder) {
			tokens := p.take(permits, nil)
			for _, token := range tokens {
				p.e.GuardSlots(p.session, token)
			}
			p.revoke(tokens)
			p.take(permits, nil)
			p.unlockOneByOne(tokens)
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := &permitHolder{script: newScript(t, Config{})}
			p.session = p.open()
			p.take(2, nil) // they keep the lock, and so its index, in existence
			index := &p.e.sessions[p.session].locks["a"].extras.index
			use(p)
			if index.examined > 10*permits {
				t.Errorf("%d permits have taken %d examinations of acquisitions", permits, index.examined)
			}
		})
	}
}

// A shared acquire must find the one lost hold among many others, whichever it is.
func TestRevokedPermitAmongManyBlocksATry(t *testing.T) {
	for revoked := range 4 {
		t.Run(fmt.Sprint(revoked), func(t *testing.T) {
			p := &permitHolder{script: newScript(t, Config{})}
			p.session = p.open()
			lost := p.take(4, nil)[revoked : revoked+1]
			p.revoke(lost)
			p.e.Lock(p.now, 0, p.session, &dlmv1.Acquire{Lock: "a", Mode: dlmv1.Mode_MODE_SHARED, WaitNanos: new(uint64)})
			p.wantNoRequests()
			p.unlockOneByOne(lost)
			p.take(1, new(uint64))
		})
	}
}
