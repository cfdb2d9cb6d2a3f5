package conformance

// The scenarios of this file show what can stand between a library and the servers.

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"dlm/test/conformance/proxy"
)

// frozenBehindBalancer sends four copies of each renewal in a row to a frozen follower, or four
// streams, beginning with the one in use.
func frozenBehindBalancer(r *run) {
	const frozen = 0
	streak := 4
	if r.library.has(timesOwnDials) {
		streak = 1
	}
	counted, count := proxy.Other, 0
	if r.library.has(speaksHTTP) {
		counted = proxy.Renew
	}
	balance := func(kind proxy.Kind) int {
		if kind == counted {
			count++
		}
		if kind == counted && count%(streak+1) != 0 {
			return frozen
		}
		return frozen + 1
	}
	a := r.join(r.library).actorBehind(balance, "holder", r.lease(3*serviceLease))
	h := a.acquire(theLock)
	resume := a.proxy.Freeze(frozen)
	h.requireKept(1)
	resume()
	h.requireKept(1)
	h.finish()
}

// proxyResponses gives each response of a proxy to the first request and the first answer of every
// kind, with a client for each response. None may cost a lock, or fail a call.
func proxyResponses(r *run) {
	fates := []proxy.Fate{{Fault: proxy.Interim}}
	for _, response := range proxy.Responses {
		fates = append(fates, proxy.Fate{Fault: proxy.Substitute, Response: response})
	}
	p := r.join(r.library)
	together(r, fates, func(fate proxy.Fate) {
		name := fmt.Sprint(fate.Fault, "-", fate.Response.Status, "-", len(fate.Response.Body))
		a := p.actorBehind(func(proxy.Kind) int { return 0 }, name, r.lease(2*serviceLease))
		anchor := a.acquire(request{Lock: name + "/anchor"})
		hit := map[proxy.Message]bool{}
		a.inject(func(m proxy.Message) proxy.Fate {
			if hit[m] && fate.Fault != proxy.Interim {
				return proxy.Fate{}
			}
			hit[m] = true
			return fate
		})
		job := a.acquire(request{Lock: name + "/job"})
		job.finish()
		anchor.requireKept(2)
		anchor.requireNoOrphans(job.lock)
		anchor.finish()
	})
}

// nameOutage breaks a holder's connections after the servers' name has stopped resolving.
func nameOutage(r *run) {
	outage := filepath.Join(r.tempDir(), "outage")
	through, err := proxy.NewBalancer(r.library.protocol(), r.cluster.Addresses, func(proxy.Kind) int { return 0 })
	r.must(harness, err)
	r.onExit(through.Close)
	through.Addresses[0] = strings.Replace(through.Addresses[0], "127.0.0.1", "locks.test", 1)
	p := r.start(r.library, "LD_PRELOAD="+r.resolverShim, "OUTAGE_FILE="+outage)
	h := p.connect(through, "holder", r.lease(serviceLease), nil).acquire(theLock)
	r.must(harness, os.WriteFile(outage, nil, 0o600))
	for range 2 {
		through.Disconnect()
		h.requireKept(1)
	}
	h.finish()
}
