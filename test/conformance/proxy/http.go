package proxy

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"
)

// linger is how long a late request stays connected to the server without a client behind it.
const linger = time.Second

// upstream connects to the members. It repeats a POST only if it has sent none of it.
var upstream = &http.Transport{MaxIdleConnsPerHost: 256, DisableCompression: true}

func (p *Proxy) serveHTTP(l net.Listener, address int) {
	server := http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, err := io.ReadAll(r.Body)
			if err != nil || !(&exchange{proxy: p, w: w, r: r, body: p.rewritten(body)}).run(address) {
				panic(http.ErrAbortHandler) // closes the connection
			}
		}),
		ConnState: func(c net.Conn, state http.ConnState) { p.track(c, state != http.StateClosed) },
	}
	_ = server.Serve(l)
}

// exchange is one HTTP request with its response.
type exchange struct {
	proxy   *Proxy
	member  string
	w       http.ResponseWriter
	r       *http.Request
	body    []byte
	batch   batchRequest
	refused bool // body lacks the batch's first request
}

func (e *exchange) kind() Kind {
	isRead := strings.HasPrefix(e.r.URL.Path, "/v1/files") || strings.HasPrefix(e.r.URL.Path, "/v1/locks/")
	if e.r.Method == http.MethodGet && isRead {
		return Read
	}
	if e.r.Method != http.MethodPost {
		return Other
	}
	switch path.Base(e.r.URL.Path) {
	case "sessions":
		return Open
	case "batch":
		return e.batch.kind()
	case "acquire", "poll":
		return Acquire
	case "renew":
		return Renew
	case "append", "delete":
		return Append
	case "check":
		return Read
	case "close", "release":
		return Close
	}
	return Other
}

// run reports whether the client got a complete response.
func (e *exchange) run(address int) bool {
	p, ctx := e.proxy, e.r.Context()
	var request struct{ Session string }
	if e.r.URL.Path == "/v1/batch" && json.Unmarshal(e.body, &e.batch) == nil && e.kind() == Acquire {
		for _, r := range e.batch.Requests {
			p.use(r.Session)
		}
	}
	if e.kind() == Acquire && json.Unmarshal(e.body, &request) == nil && request.Session != "" {
		p.use(request.Session)
	}
	if e.batch.shared() {
		p.share()
	}
	var fate Fate
	e.member, fate = p.route(address, e.kind())
	switch fate.Fault {
	case Substitute:
		return e.substitute(fate.Response)
	case Interim:
		e.w.WriteHeader(http.StatusEarlyHints)
	case Refuse:
		if len(e.batch.Requests) > 0 {
			e.body, e.refused = withoutFirst(e.body), true
		}
	case Drop:
		<-ctx.Done()
		return false
	case Cut:
		return false
	case Duplicate:
		orphan := e.request(p.ctx)
		go func() {
			p.wait(fate)
			p.sendOrphan(orphan)
		}()
	case Delay:
		p.wait(fate)
		if ctx.Err() != nil {
			p.sendOrphan(e.request(p.ctx))
			return false
		}
		p.delivered()
	}
	response, err := upstream.RoundTrip(e.request(ctx))
	if err != nil {
		return false
	}
	defer response.Body.Close()
	if e.r.URL.Path == "/v1/watch" {
		return e.stream(response)
	}
	return e.respond(response)
}

func (e *exchange) request(ctx context.Context) *http.Request {
	r := e.r.Clone(ctx)
	r.RequestURI, r.URL.Scheme, r.URL.Host = "", "http", e.member
	r.Body, r.ContentLength, r.TransferEncoding = http.NoBody, int64(len(e.body)), nil
	if len(e.body) > 0 {
		r.Body = io.NopCloser(bytes.NewReader(e.body))
	}
	return r
}

// sendOrphan delivers a late request whose response nobody awaits.
func (p *Proxy) sendOrphan(r *http.Request) {
	defer p.delivered()
	ctx, cancel := context.WithTimeout(r.Context(), linger)
	defer cancel()
	if response, err := upstream.RoundTrip(r.WithContext(ctx)); err == nil {
		_ = response.Body.Close()
	}
}

func (e *exchange) respond(response *http.Response) bool {
	body, fate, err := e.read(response)
	if err == nil && fate.Fault == Duplicate {
		if response, err = upstream.RoundTrip(e.request(e.r.Context())); err != nil {
			return false
		}
		defer response.Body.Close()
		body, fate, err = e.read(response)
	}
	if err != nil {
		return false
	}
	length := len(body)
	switch fate.Fault {
	case Substitute:
		return e.substitute(fate.Response)
	case Interim:
		e.w.WriteHeader(http.StatusProcessing)
	case Drop:
		<-e.r.Context().Done()
		return false
	case Cut:
		body = body[:length/2]
	case Delay:
		e.proxy.wait(fate)
	}
	maps.Copy(e.w.Header(), response.Header)
	e.w.Header().Set("Content-Length", strconv.Itoa(length))
	e.w.WriteHeader(response.StatusCode)
	return e.write(body) && fate.Fault != Cut
}

func (e *exchange) substitute(response Response) bool {
	e.w.WriteHeader(response.Status)
	return response.Body == "" || e.write([]byte(response.Body))
}

// read returns the body of a response, and its fate.
func (e *exchange) read(response *http.Response) ([]byte, Fate, error) {
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, Fate{}, err
	}
	body = e.proxy.rewritten(body)
	if e.refused && response.StatusCode == http.StatusOK {
		body = withRefusal(body)
	}
	if e.kind() == Close || e.batch.shared() {
		e.proxy.release(e.batch.released(body))
	}
	tokens, ok := outcome(response.StatusCode, body)
	return body, e.proxy.decide(Message{Kind: e.kind(), Answer: true, OK: ok}, Content{}, tokens...), nil
}

// stream passes on a watch. TCP leaves no gaps, so a drop silences the rest of it.
func (e *exchange) stream(response *http.Response) bool {
	maps.Copy(e.w.Header(), response.Header)
	e.w.WriteHeader(response.StatusCode)
	buffer := make([]byte, 4096)
	for chunk := buffer[:0]; e.write(chunk); {
		n, err := response.Body.Read(buffer)
		if n == 0 && err != nil {
			return err == io.EOF
		}
		if chunk = buffer[:n]; e.proxy.decide(Message{Kind: Other, Answer: true}, Content{}).Fault == Drop {
			<-e.r.Context().Done()
			break
		}
	}
	return false
}

func (e *exchange) write(b []byte) bool {
	_, err := e.w.Write(b)
	return err == nil && http.NewResponseController(e.w).Flush() == nil
}
