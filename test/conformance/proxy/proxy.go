// Package proxy stands between one client and the members of a cluster, and decides the fate of
// each request and answer. It understands both HTTP and the raw TCP stream, so that one [Rule]
// means the same for every client.
package proxy

import (
	"context"
	"net"
	"strconv"
	"sync"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/test/kit/ports"
)

// Kind is the purpose of a request, and of its answer.
type Kind string

// Close stands for every request that gives something up: a release, a cancellation, or closing a
// session. A poll for grants counts as an Acquire, and a delete as an Append. Read stands for lookups,
// checks, and reading and listing files. Other stands for the other reads, watches and greetings.
const (
	Open    Kind = "open"
	Acquire Kind = "acquire"
	Renew   Kind = "renew"
	Append  Kind = "append"
	Close   Kind = "close"
	Read    Kind = "read"
	Notice  Kind = "notice"
	Other   Kind = "other"
)

// Message describes a request or an answer.
type Message struct {
	Kind   Kind
	Answer bool
	OK     bool // an answer that reports success; to an acquire, a grant
}

// Fault is what happens to a message.
type Fault string

const (
	// Pass delivers the message.
	Pass Fault = ""
	// Drop discards the message and leaves the connection open, so that only a timeout helps.
	Drop Fault = "drop"
	// Cut closes the connection in the middle of the message.
	Cut Fault = "cut"
	// Delay delivers the message late, even if the client has hung up by then.
	Delay Fault = "delay"
	// Duplicate delivers the message, and a late copy. HTTP has one response for each request, so a
	// duplicated answer there means that the client gets the response to a second copy.
	Duplicate Fault = "duplicate"
	// Substitute discards the message, and gives an HTTP client a response of the proxy's own.
	Substitute Fault = "substitute"
	// Interim delivers the message, and gives an HTTP client an interim response first.
	Interim Fault = "interim"
	// Refuse answers a request on a stream, or the first one of an HTTP batch, as an overloaded server
	// does. It delivers any other message.
	Refuse Fault = "refuse"
)

var (
	// Faults lists the faults of a network.
	Faults = []Fault{Drop, Cut, Delay, Duplicate}
	// HTTPFaults lists what an HTTP proxy can add to them.
	HTTPFaults = []Fault{Substitute, Interim}
)

// Fate is a fault with its timing. A late message waits for After, and then for Until if it is set.
type Fate struct {
	Fault Fault
	After time.Duration
	Until <-chan struct{}
	// Response is what a Substitute responds with.
	Response Response
	// Answer is what a Refuse answers with on a stream, if not as an overloaded server.
	Answer *dlmv1.Answer
}

// Response is a response that does not come from dlm.
type Response struct {
	Status int
	Body   string
}

// Responses are like those of common proxies and gateways. Some resemble dlm's.
var Responses = []Response{
	{404, "404 page not found"},
	{400, "<html>Bad Request</html>"},
	{401, `{"message":"Unauthorized"}`},
	{403, `{"message":"access denied","reason":"Forbidden"}`},
	{410, `{"message":"the route was removed","reason":"gone"}`},
	{413, "<html>Request Entity Too Large</html>"},
	{429, ""},
	{502, "<html>Bad Gateway</html>"},
	{302, ""},
	{204, ""},
	{200, "<html>Down for maintenance</html>"},
	{200, `{"status":"ok"}`},
}

// Rule chooses the fate of each message. A proxy never calls it concurrently.
type Rule func(Message) Fate

// Protocol is what a client speaks.
type Protocol int

// Stream is the raw TCP transport of package wire.
const (
	HTTP Protocol = iota
	Stream
)

// Proxy has one address for each member, or one for all as a load balancer. It is safe for concurrent use.
type Proxy struct {
	Addresses []string // in the order of the members

	members []string
	ctx     context.Context // ends with Close
	stop    context.CancelFunc

	mu       sync.Mutex
	rule     Rule
	tap      Tap
	rewrite  func([]byte) []byte
	balance  Balance
	frozen   map[int]chan struct{} // by member; closed when it resumes
	conns    map[net.Conn]bool     // of the client
	seen     map[Message]int
	tokens   map[uint64]bool
	released map[string]bool // by token
	used     map[string]bool // the sessions that have asked for a lock
	opens    int             // requests, with the proxy's own copies
	accepted int             // connections
	shared   int             // batches and frames with a release and an acquire
	faults   int
	late     int // requests that have yet to be delivered
}

// New listens on the loopback, and passes every message until a rule is set.
func New(protocol Protocol, members []string) (*Proxy, error) {
	return listen(protocol, members, len(members), nil)
}

// NewBalancer is like New, for a load balancer. It chooses a member for each HTTP request, or for each
// stream as if that were a request of kind Other.
func NewBalancer(protocol Protocol, members []string, balance Balance) (*Proxy, error) {
	return listen(protocol, members, 1, balance)
}

func listen(protocol Protocol, members []string, addresses int, balance Balance) (*Proxy, error) {
	p := &Proxy{
		members: members, balance: balance, frozen: map[int]chan struct{}{},
		conns: map[net.Conn]bool{}, seen: map[Message]int{}, tokens: map[uint64]bool{}, used: map[string]bool{},
		released: map[string]bool{},
	}
	p.ctx, p.stop = context.WithCancel(context.Background())
	var listeners []net.Listener
	for range addresses {
		l, err := ports.Listen()
		if err != nil {
			p.Close()
			return nil, err
		}
		context.AfterFunc(p.ctx, func() { _ = l.Close() })
		listeners = append(listeners, l)
		p.Addresses = append(p.Addresses, l.Addr().String())
	}
	for i, l := range listeners {
		if protocol == HTTP {
			go p.serveHTTP(l, i)
		} else {
			go p.serveStreams(l, i)
		}
	}
	return p, nil
}

// SetRule replaces the rule. A nil rule passes everything.
func (p *Proxy) SetRule(rule Rule) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rule, p.tap = rule, nil
}

// Freeze makes a member look to the client like a stopped follower: it takes requests, and handles
// them only after the returned function is called. The member goes on serving other proxies.
func (p *Proxy) Freeze(member int) (resume func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	resumed := make(chan struct{})
	p.frozen[member] = resumed
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.frozen, member)
		close(resumed)
	}
}

// route records an HTTP request that has arrived at an address, and returns its member and its fate.
func (p *Proxy) route(address int, kind Kind) (member string, f Fate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	chosen, m := address, Message{Kind: kind}
	if p.balance != nil {
		chosen = p.balance(kind)
	}
	if resumed := p.frozen[chosen]; resumed != nil {
		f = Fate{Fault: Delay, Until: resumed}
	} else if p.rule != nil {
		f = p.rule(m)
	}
	p.record(m, f)
	return p.members[chosen], f
}

// Disconnect closes the client's connections.
func (p *Proxy) Disconnect() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		_ = c.Close()
	}
}

// Close stops listening, and discards the late messages.
func (p *Proxy) Close() {
	p.stop()
	p.Disconnect()
}

// Seen returns how many such messages have arrived, whatever their fate.
func (p *Proxy) Seen(m Message) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.seen[m]
}

// Granted reports whether a grant of this token came through the proxy.
func (p *Proxy) Granted(token uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tokens[token]
}

// Released reports whether a server has accepted a release of this token, in a batch or on a stream.
func (p *Proxy) Released(token uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.released[strconv.FormatUint(token, 10)]
}

func (p *Proxy) release(tokens []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, token := range tokens {
		p.released[token] = true
	}
}

// Shared returns how many batches or frames have carried a release and then an acquire.
func (p *Proxy) Shared() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.shared
}

func (p *Proxy) share() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.shared++
}

// SpareSessions returns how many sessions may have been opened and never used. A client cannot
// close a session whose ID did not reach it, so such a session can only expire.
func (p *Proxy) SpareSessions() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.opens - len(p.used)
}

// use records that a session asks for a lock.
func (p *Proxy) use(session string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.used[session] = true
}

// Connections returns how many connections the client has open, and how many it has ever opened.
func (p *Proxy) Connections() (open, opened int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.conns), p.accepted
}

// Injected returns the number of faults so far.
func (p *Proxy) Injected() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.faults
}

// Settled reports whether all late requests have been delivered.
func (p *Proxy) Settled() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.late == 0
}

// decide records a message, with the tokens that it carries, and returns its fate.
func (p *Proxy) decide(m Message, c Content, tokens ...uint64) (f Fate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, token := range tokens {
		p.tokens[token] = true
	}
	if p.tap != nil {
		f = p.tap(m, c)
	} else if p.rule != nil {
		f = p.rule(m)
	}
	p.record(m, f)
	return f
}

func (p *Proxy) record(m Message, f Fate) {
	p.seen[m]++
	if f.Fault != Pass {
		p.faults++
	}
	if m.Kind == Open && !m.Answer {
		p.opens++
	}
	if m.Kind == Open && f.Fault == Duplicate {
		p.opens++
	}
	if !m.Answer && (f.Fault == Delay || f.Fault == Duplicate) {
		p.late++
	}
}

// delivered must follow each decision to delay or duplicate a request.
func (p *Proxy) delivered() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.late--
}

// wait returns when a late message is due, or the proxy is closed.
func (p *Proxy) wait(f Fate) {
	select {
	case <-time.After(f.After):
	case <-p.ctx.Done():
	}
	if f.Until != nil {
		select {
		case <-f.Until:
		case <-p.ctx.Done():
		}
	}
}

func (p *Proxy) track(c net.Conn, open bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if open && !p.conns[c] {
		p.accepted++
	}
	if open {
		p.conns[c] = true
	} else {
		delete(p.conns, c)
	}
}
