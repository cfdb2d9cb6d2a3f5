package wholecluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"dlm/client"
)

// A tenant is a client whose tokens expire. Each of its sessions holds a lock and waits for another
// throughout the plan. Meanwhile the tenant keeps asking for new work.

// tenantTTLs has an entry for each session of a tenant. The shortest outlasts a restart of all servers.
var tenantTTLs = []time.Duration{30 * sec, 90 * sec}

const queuedLock = "queued"

// tenantQueue is the lock for which all sessions wait.
type tenantQueue struct {
	hold   *client.Lock // the operator's
	order  atomic.Pointer[[]uint64]
	served atomic.Int64
}

func (w *world) dialTenant(servers []string, opts ...client.Option) *client.Client {
	opts = append(opts, client.WithNetwork(w.socketsOn(w.appHost)), client.WithClock(w.clock),
		client.WithTLSConfig(&tls.Config{RootCAs: w.tls.RootCAs}))
	c, err := client.Dial(strings.Join(servers, ","), opts...)
	check(err)
	context.AfterFunc(w.ctx, c.Leave)
	return c
}

// drawTransport lists the servers for raw TCP or for gRPC.
func (w *world) drawTransport() (servers []string) {
	scheme := []string{"", "", "dns:///"}[w.rng.IntN(3)]
	for _, address := range w.listed.Load().addresses {
		servers = append(servers, scheme+address)
	}
	return servers
}

// complete runs an operator's command that nothing can disturb.
func (w *world) complete(command func(context.Context) error) {
	w.await(func() error { return w.call(progressLimit, command) })
}

func (w *world) startTenants(s step) {
	in, rules := w.signIn, "operator operate\noperator acquire *\n@oidc:mock:* acquire,append *\n"
	for _, f := range []*tokenFile{
		{subject: "pod", jwt: true, replaced: true},
		{subject: "pipeline", jwt: true},
		{subject: "cron", replaced: true},
		{subject: "laptop"},
	} {
		f.lifetime = s.ttl
		w.addTokenFile(f)
		rules += f.permissions()
	}
	operator := w.dial(w.opsHost, w.listed.Load().addresses...)
	context.AfterFunc(w.ctx, operator.Leave)
	w.complete(func(ctx context.Context) error {
		first, err := operator.Rights(ctx)
		if err != nil {
			return err
		}
		return operator.SetRights(ctx, first.GetVersion(), rules)
	})
	w.complete(func(ctx context.Context) (err error) {
		in.queue.hold, err = lockInNewSession(ctx, operator, queuedLock, time.Hour)
		return err
	})
	for i := range s.count {
		w.startTenant(i, in.files[i%len(in.files)]) // some share a file
	}
	w.complete(func(ctx context.Context) error {
		info, err := operator.GetLock(ctx, queuedLock)
		var order []uint64
		for _, waiter := range info.GetWaiters() {
			order = append(order, waiter.GetSession())
		}
		if len(order) < s.count*len(tenantTTLs) {
			return errors.Join(fmt.Errorf("only %d sessions wait", len(order)), err)
		}
		in.queue.order.Store(&order)
		return nil
	})
}

func lockInNewSession(ctx context.Context, c *client.Client, name string, ttl time.Duration) (*client.Lock, error) {
	session, err := c.OpenSession(ctx, client.WithTTL(ttl))
	if err != nil {
		return nil, err
	}
	return session.Lock(ctx, name)
}

func (w *world) startTenant(i int, f *tokenFile) {
	name, token := fmt.Sprint(f.subject, "-", i), client.WithTokenFile(f.path)
	if w.rng.IntN(3) == 0 {
		token = client.WithToken(func() (string, error) { return f.content.Load().text, nil })
	}
	log := slog.New(serverLog{w.trace, name, &process{}})
	c := w.dialTenant(w.drawTransport(), token, client.WithLogger(log))
	for n, ttl := range tenantTTLs {
		holder, asker := w.newWorker(fmt.Sprint(name, ".", n)), w.newWorker(fmt.Sprint(name, ".new", n))
		w.apps = append(w.apps, holder)
		if f.replaced {
			w.apps = append(w.apps, asker)
		}
		w.running.Go(func() {
			l, err := lockInNewSession(w.ctx, c, holder.name, ttl)
			if err != nil {
				w.reportUnusable(holder, err)
				return
			}
			w.running.Go(func() { w.waitInQueue(holder.name, l.Session()) })
			w.running.Go(func() { w.askForWork(asker, l.Session(), f) })
			w.useHold(w.ctx, holder, l)
		})
	}
}

func (w *world) reportUnusable(k *worker, err error) {
	if w.ctx.Err() == nil {
		w.ledger.fail("hold unusable: %s: %v", k.name, err)
	}
}

// useHold writes under a lock until ctx ends.
func (w *world) useHold(ctx context.Context, k *worker, l *client.Lock) {
	for ; ctx.Err() == nil; k.think(ctx, 20*sec) {
		began := time.Now()
		call, cancel := context.WithTimeout(w.ctx, tenantTTLs[0])
		_, err := l.Append(call, l.Name(), []byte{'.'})
		cancel()
		if err != nil {
			w.reportUnusable(k, err)
			return
		}
		k.progress.Store(&began)
	}
}

func (w *world) waitInQueue(name string, session *client.Session) {
	queue := &w.signIn.queue
	l, err := session.Lock(w.ctx, queuedLock)
	if err == nil {
		turn := int(queue.served.Add(1)) - 1
		if place := slices.Index(*queue.order.Load(), session.ID()); place != turn {
			err = fmt.Errorf("it had place %d, and gets turn %d", place, turn)
		}
		err = errors.Join(err, l.Unlock(w.ctx))
	}
	if err != nil && w.ctx.Err() == nil {
		w.ledger.fail("place in the queue lost: %s: %v", name, err)
	}
}

// serveQueue does so under the faults that are still active, and then ends them.
func (w *world) serveQueue(step) {
	in := w.signIn
	w.complete(in.queue.hold.Unlock)
	w.await(func() error {
		if left := len(*in.queue.order.Load()) - int(in.queue.served.Load()); left > 0 {
			return fmt.Errorf("%d sessions still wait", left)
		}
		return nil
	})
	in.issuer.SetDown(false)
	in.beginEra(0, nil)
	w.supplyTokens()
	w.disturb(0)
	in.mu.Lock()
	defer in.mu.Unlock()
	maps.Copy(w.counts, in.counts)
}

// askForWork requires that new work fails with an expired or outdated token, and only with such a token.
func (w *world) askForWork(k *worker, session *client.Session, f *tokenFile) {
	in := w.signIn
	for ; w.ctx.Err() == nil; k.think(w.ctx, 10*sec) {
		began, date, era, token := time.Now(), trueDate(), in.currentEra(), f.content.Load()
		err := w.startWork(k, session)
		if in.currentEra() != era || f.content.Load() != token || w.ctx.Err() != nil {
			in.count("calls during a change")
			continue
		}
		expiredEverywhere := !date.Add(min(era.skew, 0)).Before(token.expires)
		validEverywhere := token.usable && token.era == era && era.skew == 0 && trueDate().Before(token.expires)
		switch {
		case err == nil && expiredEverywhere:
			w.ledger.fail("work after expiry: the last token of %s expired %v ago", k.name, date.Sub(token.expires))
		case err == nil && f.jwt && in.outdatedEverywhere(token, era):
			w.ledger.fail("work with an outdated token: %s has one of %s for %s", k.name, token.era.address, token.era.audience)
		case err == nil:
			in.count("new work granted")
			k.progress.Store(&began)
		case errors.Is(err, context.DeadlineExceeded):
			in.count("new work delayed")
		case f.jwt && era.restarting:
			in.count("calls during a change")
		case validEverywhere:
			w.ledger.fail("valid token unused: %s: %v", k.name, err)
		default:
			in.count("new work denied")
		}
	}
}

// startWork opens a session, acquires a lock or reads another client's.
func (w *world) startWork(k *worker, session *client.Session) error {
	ctx, cancel := context.WithTimeout(w.ctx, 8*sec)
	defer cancel()
	switch k.rng.IntN(3) {
	case 0:
		other, err := session.Client().OpenSession(ctx)
		if err == nil {
			_ = other.Close(ctx)
		}
		return err
	case 1:
		l, err := session.Lock(ctx, k.name)
		if err == nil {
			_ = l.Unlock(ctx)
		}
		return err
	}
	_, err := session.Client().GetLock(ctx, contended)
	return err
}

// joinSplitSessions lets one client take over two sessions whose different tokens have expired.
// Neither token then works for both.
func (w *world) joinSplitSessions() {
	const lifetime = 6 * sec
	var tokens []string
	var locks []*client.Lock
	for range 2 {
		now := w.signIn.dateOn(w.leader)
		tokens = append(tokens, w.signIn.issuer.Sign(w.signIn.currentEra().claims("script", now, now.Add(lifetime))))
		c := w.dialTenant(w.drawTransport(), withFixedToken(tokens[len(tokens)-1]))
		name := fmt.Sprintf("split-%08x", w.rng.Uint32())
		err := w.call(lifetime, func(ctx context.Context) error {
			defer c.Leave()
			l, err := lockInNewSession(ctx, c, name, tenantTTLs[0])
			locks = append(locks, l)
			return err
		})
		if err != nil {
			return // the leader lacks the key
		}
	}
	w.count("expiry: split sessions joined")
	w.pause(lifetime)
	heir := w.dialTenant(w.drawTransport(), withFixedToken(tokens[0]), client.WithFallbackTokens(tokens[1]))
	ctx, cancel := context.WithTimeout(w.ctx, 2*tenantTTLs[0])
	context.AfterFunc(w.ctx, cancel)
	for _, l := range locks {
		k := w.newWorker(l.Name())
		w.complete(func(call context.Context) error {
			session, err := heir.AttachSession(call, l.Session().ID())
			if err == nil {
				w.running.Go(func() {
					w.useHold(ctx, k, session.Locks()[0])
					_ = session.Close(w.ctx)
				})
			}
			return err
		})
	}
}
