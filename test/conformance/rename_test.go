package conformance

import (
	"os"
	"path/filepath"
	"time"

	"dlm/test/conformance/protocol"
)

// renamedToken puts a token of another name into the file of a client that holds one lock and awaits
// another. It must keep both, and take later locks under the new name.
func renamedToken(r *run) {
	r.ownCluster(clusterSpec{program: r.server, size: 1})
	ctx, cancel := r.bounded(harness)
	defer cancel()
	admin, dir := r.cluster.admin, r.tempDir()
	tokens := map[string]string{}
	for _, name := range []string{"ci", "shop"} {
		token, err := admin.NewToken(ctx, name)
		r.must(harness, err)
		tokens[name] = token
	}
	rights, err := admin.Rights(ctx)
	r.must(harness, err)
	// A quota gives sessions owners, and leaves the runner its access.
	r.must(harness, admin.SetRights(ctx, rights.GetVersion(), rights.GetText()+"* quota sessions=1000\n"))

	together(r, r.libraries, func(l *library) {
		file := filepath.Join(dir, l.name)
		become := func(name string) {
			r.must(harness, os.WriteFile(file+".new", []byte(tokens[name]), 0o600))
			r.must(harness, os.Rename(file+".new", file))
		}
		become("ci")
		a := r.start(l).direct("renamed", "DLM_TOKEN_FILE="+file)
		a.ttl = r.lease(4 * time.Second)
		held := a.acquire(request{Lock: l.name + "-held"})
		blocker := r.rival().acquire(request{Lock: l.name + "-awaited"})
		waiter := a.enqueue(request{Lock: blocker.lock})

		become("shop")
		r.sleep(2 * a.ttl)
		held.finish()
		blocker.release()
		waiter.granted().finish()

		if l.has(keepsIdleSessions) {
			r.untilNoSession(a)
		}
		r.until(progress, func() string {
			later := a.ask(request{Lock: l.name + "-later"}).outcome("", protocol.Lost)
			if later == nil {
				return a.name + " still uses a session that has ended"
			}
			who := r.holderName(later)
			later.release()
			return unless(who == "shop", "%s still takes locks as %q", a.name, who)
		})
	})
}

func (r *run) holderName(h *hold) string {
	ctx, cancel := r.bounded(harness)
	defer cancel()
	info, err := r.cluster.admin.GetLock(ctx, h.grant.Lock)
	r.must(harness, err)
	r.require(len(info.GetHolders()) == 1, leaseKept, "%s has lost %q", h.actor.name, h.lock)
	return info.GetHolders()[0].GetWho()
}

func (r *run) untilNoSession(a *actor) {
	r.until(noOrphans, func() string {
		ctx, cancel := r.bounded(harness)
		defer cancel()
		for s, err := range r.cluster.admin.Sessions(ctx) {
			r.must(harness, err)
			if s.GetLabel() == a.name {
				return a.name + " keeps an idle session"
			}
		}
		return ""
	})
}
