package wholecluster

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"pgregory.net/rapid"

	"dlm/client"
	"dlm/grpcserver"
	"dlm/internal/certs"
	"dlm/test/kit/issuer"
)

const (
	actTrustIssuer    action = "start servers that trust an issuer"
	actStartTenants   action = "start clients whose tokens expire"
	actUpsetTokens    action = "upset those tokens"
	actStopServers    action = "stop servers under those clients"
	actServeQueue     action = "release the lock for which those clients wait"
	actChangePlatform action = "change what the issuer's tokens contain"

	publicIssuer variant = "(a public one)" // actTrustIssuer
	apiServer    variant = "(an API server)"

	audienceReplaced variant = "(another audience)" // actChangePlatform
	audienceAdded    variant = "(a second audience)"
	addressReplaced  variant = "(another address)"

	timePasses    variant = "by waiting" // actUpsetTokens
	issuerFails   variant = "by an outage of the issuer"
	issuerReturns variant = "by the issuer's return"
	keyAdded      variant = "by a new key"
	keyRetired    variant = "by retiring all keys"
	clocksAhead   variant = "by clocks that are ahead"
	clocksBehind  variant = "by clocks that are behind"
	clocksRight   variant = "by correcting the clocks"
	badTokens     variant = "by writing unusable ones"
	unknownKeys   variant = "by presenting unknown keys"
	sessionsSplit variant = "by joining sessions that remember different ones"

	onlyLeader variant = "(the leader)" // actStopServers
	allServers variant = "(all)"
)

const (
	issuerURL = "https://issuer.test" // at first
	// A server fetches once in 10 s, except that its first retries after a failure come sooner.
	fetchWindow = 20 * sec
	maxFetches  = 10
)

// expiryPlanOf returns the expiry plan of a seed.
func expiryPlanOf(seed int) plan { return example(drawExpiryPlan, seed) }

func drawExpiryPlan(t *rapid.T) plan {
	var events []step
	for range 9 {
		s := step{action: actUpsetTokens, count: oneOf(t, 1, 3), down: oneOf(t, 0, 5*sec, 15*sec, 35*sec)}
		s.variant = oneOf(t, issuerFails, issuerFails, issuerFails, issuerReturns, keyAdded, keyRetired, keyRetired,
			clocksAhead, clocksBehind, clocksRight, badTokens, unknownKeys, sessionsSplit)
		if oneOf(t, true, false, false) {
			s = step{
				action: actStopServers, variant: oneOf(t, onlyLeader, allServers),
				stop: oneOf(t, sigkill, sigkill, powerOff), down: oneOf(t, 0, 2*sec),
			}
		}
		events = append(events, s)
	}
	rtt, lifetime := oneOf(t, ms/5, 20*ms, 80*ms, 150*ms), oneOf(t, 30*sec, time.Minute)
	for _, change := range []variant{oneOf(t, audienceReplaced, audienceReplaced, audienceAdded), addressReplaced} {
		s := step{action: actChangePlatform, variant: change, down: oneOf(t, 0, 15*sec, 35*sec)}
		events = slices.Insert(events, oneOf(t, 0, 2, 4, 6, 9), s)
	}
	p := expiryPlan(rtt, lifetime, events...)
	p.steps[0].variant = oneOf(t, publicIssuer, apiServer)
	return p
}

// expiryPlan is a plan whose tokens have the given lifetime.
func expiryPlan(rtt, lifetime time.Duration, events ...step) plan {
	start := []step{{action: actTrustIssuer, count: 3}, {action: actStartTenants, count: 5, ttl: lifetime}}
	steps := slices.Concat(start, events, []step{{action: actServeQueue}})
	return plan{seed: 1, rtt: rtt, uptime: 10 * time.Minute, steps: steps}
}

// signIn is the issuer, the wall clocks and the tokens of an expiry plan.
type signIn struct {
	dir    string
	issuer *issuer.Issuer
	files  []*tokenFile
	queue  tenantQueue

	apiTokenFile string // the servers' own token, if the issuer is an API server

	mu     sync.Mutex
	skewed []*machine
	era    era
	counts map[string]int
}

// era is a period in which no clock is set, no key is retired and the platform stays the same.
type era struct {
	number int
	skew   time.Duration // of the skewed machines' clocks
	platform
	restarting bool // some servers may still have the flags for the previous platform
}

// trueDate is the issuer's clock. A bubble begins in 2000, which servers find implausible.
func trueDate() time.Time { return time.Now().AddDate(28, 0, 0) }

func (in *signIn) currentEra() era {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.era
}

func (in *signIn) beginEra(skew time.Duration, skewed []*machine) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.era.number++
	in.era.skew, in.skewed = skew, skewed
}

func (in *signIn) dateOn(m *machine) time.Time {
	in.mu.Lock()
	defer in.mu.Unlock()
	if slices.Contains(in.skewed, m) {
		return trueDate().Add(in.era.skew)
	}
	return trueDate()
}

func (in *signIn) count(what string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.counts["expiry: "+what]++
}

// fetchCounter is one server process's path to the issuer.
type fetchCounter struct {
	w      *world
	server string
	recent []time.Time
}

func (f *fetchCounter) RoundTrip(r *http.Request) (*http.Response, error) {
	discovery := strings.HasSuffix(r.URL.Path, "openid-configuration")
	if discovery {
		f.w.signIn.count("fetches")
		f.recent = slices.DeleteFunc(append(f.recent, time.Now()), func(t time.Time) bool { return time.Since(t) > fetchWindow })
		if len(f.recent) > maxFetches {
			f.w.ledger.fail("too many fetches: %s asks the issuer %d times in %v", f.server, len(f.recent), fetchWindow)
		}
	}
	if err := sleep(r.Context(), 50*ms); err != nil {
		return nil, err
	}
	response, err := f.w.signIn.issuer.RoundTrip(r)
	if err == nil && discovery && response.StatusCode == http.StatusOK {
		return f.w.signIn.currentEra().discoveryDocument(), nil
	}
	return response, err
}

// check is for errors of the machine that runs the test.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

// makeCertificates returns the files of the servers, and the settings of the operator.
func makeCertificates(dir string, hosts []string) (*grpcserver.TLS, *tls.Config) {
	const lifetime = 1000 * time.Hour
	ca, err := certs.CreateCA(dir, "test", lifetime)
	check(err)
	server, _, err := certs.Issue(dir, certs.Request{Name: "server", Hosts: hosts, Lifetime: lifetime})
	check(err)
	operator, _, err := certs.Issue(dir, certs.Request{Name: "operator", Lifetime: lifetime})
	check(err)
	store, err := certs.Open(certs.Files{CA: ca.Cert, Cert: operator.Cert, Key: operator.Key}, nil)
	check(err)
	return &grpcserver.TLS{Cert: server.Cert, Key: server.Key, ClientCA: ca.Cert},
		&tls.Config{RootCAs: store.Now().Roots, Certificates: []tls.Certificate{*store.Now().Own}}
}

func (w *world) trustIssuer(s step) {
	dir, err := os.MkdirTemp("", "wholecluster-")
	check(err)
	w.running.Go(func() {
		<-w.ctx.Done()
		check(os.RemoveAll(dir))
	})
	in := &signIn{dir: dir, issuer: issuer.New(issuerURL), counts: map[string]int{}}
	in.era.platform = platform{address: issuerURL, audience: "dlm"}
	if s.variant == apiServer {
		in.apiTokenFile = filepath.Join(dir, "api.token")
		check(os.WriteFile(in.apiTokenFile, []byte("server"), 0o600))
	}
	var hosts []string
	for range s.count {
		hosts = append(hosts, w.enlist(w.newMachine(w.emptyDir())).host.ip)
	}
	serverTLS, operatorTLS := makeCertificates(dir, hosts)
	w.signIn, w.tls = in, operatorTLS
	w.configure = func(m *machine, o *grpcserver.Options) {
		o.TLS = serverTLS
		o.Date = func() time.Time { return in.dateOn(m) }
		o.OIDC = in.serverOptions(&fetchCounter{w: w, server: m.name})
	}
	w.startAlone(w.fleet[0])
	for _, m := range w.fleet[1:] {
		w.start(m, flags{join: joinAll})
	}
	w.calm()
}

func (w *world) upsetTokens(s step) {
	in := w.signIn
	skew := []time.Duration{20 * sec, 10 * time.Minute}[w.rng.IntN(2)]
	skewed := append([]*machine{w.leader}, w.others(w.leader)...)[:s.count]
	switch s.variant {
	case issuerFails, issuerReturns:
		in.issuer.SetDown(s.variant == issuerFails)
	case keyAdded:
		in.issuer.Rotate(true)
	case keyRetired:
		in.beginEra(in.era.skew, in.skewed)
		in.issuer.Rotate(false)
	case clocksAhead:
		in.beginEra(skew, skewed)
	case clocksBehind:
		in.beginEra(-skew, skewed)
	case clocksRight:
		in.beginEra(0, nil)
	case badTokens:
		w.writeBadTokens()
	case unknownKeys:
		w.presentUnknownKeys()
	case sessionsSplit:
		w.joinSplitSessions()
	}
	w.pause(s.down)
}

// stopUnderTenants may strike while the clients move to new tokens, so that they cannot know which
// one their sessions remember.
func (w *world) stopUnderTenants(s step) {
	w.calm()
	if w.rng.IntN(2) == 0 {
		for _, f := range w.signIn.files {
			w.replaceToken(f)
		}
		w.pause(time.Duration(w.rng.Int64N(int64(sec + 6*w.plan.rtt))))
	}
	for _, m := range w.fleet {
		if s.variant == allServers || m.leads() {
			w.after(s.down, w.takeDown(m, s.stop))
		}
	}
	w.pause(tenantTTLs[0] / 2)
	w.calm()
}

func (w *world) presentUnknownKeys() {
	for i := range 2 * maxFetches {
		p := w.signIn.currentEra().platform
		if w.signIn.isAPIServer() && i%2 == 0 {
			p.address = fmt.Sprintf("https://stranger-%d.test", i)
		}
		token := issuer.New(p.address).Token(fmt.Sprint("stranger-", i), p.audience, trueDate(), trueDate().Add(time.Hour))
		_ = w.call(200*ms+4*w.plan.rtt, func(ctx context.Context) error {
			c := w.dialTenant([]string{w.address(w.leader)}, withFixedToken(token))
			defer c.Leave()
			_, err := c.Status(ctx)
			return err
		})
	}
}

func withFixedToken(token string) client.Option {
	return client.WithToken(func() (string, error) { return token, nil })
}
