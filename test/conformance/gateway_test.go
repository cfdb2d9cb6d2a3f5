package conformance

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"dlm/internal/refusal"
	"dlm/test/kit/rig"
	"dlm/wire"
)

// gateway relays plaintext connections to a server with TLS, or refuses their tokens in its place.
type gateway struct {
	address string
	dial    func() (net.Conn, error)

	mu    sync.Mutex
	phase *gatewayPhase
}

// gatewayPhase is how the gateway treats the connections of one period. They end with it.
type gatewayPhase struct {
	ctx     context.Context
	end     context.CancelFunc
	refuse  func(token string) tokenRefusal // nil to relay
	refused map[string]int                  // by token; the gateway's mutex guards it
}

// tokenRefusal is a member's refusal of an expired token. Without a cluster, it is a proxy's 403.
type tokenRefusal struct {
	cluster string
	marked  bool
	lost    bool   // the connection ends without it
	message string // if it is not expiryMessage
	expired *bool  // the field that says so; nil as over HTTP in 0.12
}

const expiryMessage = "this server refuses the client: the token expired, and no open session uses it"

func (r *run) newGateway(server string, config *tls.Config) *gateway {
	l, err := rig.Listen()
	r.must(harness, err)
	r.onExit(func() { l.Close() })
	g := &gateway{address: l.Addr().String(), dial: func() (net.Conn, error) { return tls.Dial("tcp", server, config) }}
	g.begin(r.ctx, nil)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go g.serve(c)
		}
	}()
	return g
}

func (g *gateway) begin(ctx context.Context, refuse func(token string) tokenRefusal) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.phase != nil {
		g.phase.end()
	}
	ctx, end := context.WithCancel(ctx)
	g.phase = &gatewayPhase{ctx, end, refuse, map[string]int{}}
}

// refusals counts those of the current phase.
func (g *gateway) refusals(token string) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.phase.refused[token]
}

func (g *gateway) serve(c net.Conn) {
	g.mu.Lock()
	phase := g.phase
	g.mu.Unlock()
	defer c.Close()
	defer context.AfterFunc(phase.ctx, func() { c.Close() })()
	if phase.refuse == nil {
		g.relay(c)
		return
	}
	token, isRaw, err := readBearer(bufio.NewReader(c))
	if err != nil {
		return
	}
	if f := phase.refuse(token); !f.lost {
		f.write(c, isRaw)
		_, _ = io.Copy(io.Discard, c) // until the client has read it
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	phase.refused[token]++
}

func (g *gateway) relay(c net.Conn) {
	server, err := g.dial()
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, c)
	}()
	_, _ = io.Copy(c, server)
}

func readBearer(in *bufio.Reader) (token string, isRaw bool, err error) {
	if first, _ := in.Peek(len(wire.TokenPreface)); string(first) == wire.TokenPreface {
		_, _ = in.Discard(len(first))
		token, err = wire.ReadToken(in)
		return token, true, err
	}
	request, err := http.ReadRequest(in)
	if err != nil {
		return "", false, err
	}
	return strings.TrimPrefix(request.Header.Get("Authorization"), "Bearer "), false, nil
}

func (f tokenRefusal) write(c net.Conn, isRaw bool) {
	message := cmp.Or(f.message, expiryMessage)
	if isRaw {
		refused := status.New(codes.Unauthenticated, message)
		if f.expired == nil || *f.expired {
			refused = refusal.WithExpiry(refused)
		}
		err := refused.Err()
		if f.marked {
			err = refusal.MarkUnused(err, f.cluster)
		}
		_ = wire.New(c, 1<<10).End(status.Convert(err))
		return
	}
	body := fmt.Sprintf(`{"reason":"forbidden","message":%q,"expired_unused":%v`, message, f.marked)
	if f.expired != nil {
		body += fmt.Sprintf(`,"expired":%v`, *f.expired)
	}
	body += "}"
	head := fmt.Sprintf("HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Length: %d\r\n", len(body))
	if f.cluster != "" {
		head += "Dlm-Cluster-Id: " + f.cluster + "\r\n"
	}
	_, _ = io.WriteString(c, head+"\r\n"+body)
}
