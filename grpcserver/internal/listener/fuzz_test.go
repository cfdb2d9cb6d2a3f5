package listener

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/credentials"

	"dlm/wire"
)

const forwardPreface = "FORWARD\n"

// FuzzDetection requires that a connection reaches only the protocol that it names, with all its
// bytes, however they are split. A port with TLS serves none of them. No connection stays open.
func FuzzDetection(f *testing.F) {
	for _, opening := range []string{
		wire.Preface + "frames",
		wire.Preface + wire.Probe,
		wire.Preface + wire.Resume,
		wire.TokenPreface + "\x03\x00\x00\x00\x05dlm_a" + wire.Probe,
		echoPreface + strings.Repeat("long", readAhead),
		"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
		"OPTIONS / HTTP/1.1\r\nHost: a\r\n\r\n",
		"GET / HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer dlm_a\r\n\r\n",
		"\x16\x03\x01\x00\x04\x01\x00\x00\x00",
	} {
		f.Add(opening, uint8(255), true)
		f.Add(opening, uint8(255), false)
		f.Add(forwardPreface+"\x00\x03\x00bob"+opening, uint8(2), false)
	}
	certificates := newCertificates(f)
	f.Fuzz(func(t *testing.T, sent string, piece uint8, secure bool) {
		synctest.Test(t, func(t *testing.T) {
			port, want := &detector{t: t}, expectedService(sent)
			if secure {
				port.certificates = certificates
			}
			if secure && want.protocol != "member" { // members authenticate in their own handshake
				want = service{}
			}
			port.serve(&recording{data: strings.NewReader(sent), piece: 1 + int(piece)})
			if !want.allows(port.got) {
				t.Fatalf("served as %q, want %q", port.got, want)
			}
		})
	})
}

// service is the protocol that has served a connection, and what it could read. It is zero for a refusal.
type service struct{ protocol, data string }

var requestLine = regexp.MustCompile(`^(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS) `)

func expectedService(sent string) service {
	if rest, ok := strings.CutPrefix(sent, echoPreface); ok {
		return service{"member", rest}
	}
	if rest, ok := strings.CutPrefix(sent, forwardPreface); ok {
		if len(rest) < 3 {
			return service{}
		}
		header := 3 + int(rest[1]) + int(rest[2])<<8
		sent = rest[min(header, len(rest)):]
	}
	switch {
	case len(sent) < len(wire.Preface):
		return service{}
	case strings.HasPrefix(sent, wire.TokenPreface): // the port knows no token
		return service{}
	case strings.HasPrefix(sent, wire.Preface):
		return service{"raw", sent[len(wire.Preface):]}
	case requestLine.MatchString(sent):
		return service{protocol: "http"}
	}
	return service{"grpc", sent}
}

func (want service) allows(got service) bool {
	switch want.protocol {
	case "http": // net/http refuses a malformed request
		return got == want || got == service{}
	case "raw": // the port consumes the hints that arrive together with the preface
		return got.protocol == "raw" && withoutHints(got.data) == withoutHints(want.data)
	}
	return got == want
}

func withoutHints(frames string) (rest string) {
	for len(frames) >= 5 {
		size := 5 + uint64(binary.BigEndian.Uint32([]byte(frames[1:5])))
		frame := frames[:min(size, uint64(len(frames)))]
		if frame != wire.Probe && frame != wire.Resume {
			rest += frame
		}
		frames = frames[len(frame):]
	}
	return rest + frames
}

// detector is a Handler that notes how one connection is served.
type detector struct {
	t            *testing.T
	certificates *Certificates
	got          service
}

// serve plays gRPC's part.
func (d *detector) serve(raw *recording) {
	m := New(Config{
		Limit: 1, MaxMessage: 1 << 10, Certificates: d.certificates, ForwardPreface: forwardPreface,
		Protocols: map[string]func(*Conn){echoPreface: func(c *Conn) { d.note("member", c) }},
		Log:       slog.New(slog.DiscardHandler), Date: time.Now, Yield: func() {},
	}, d)
	c := &Conn{Conn: raw, mux: m}
	m.track(c)
	_, info, err := m.ServerHandshake(accepted{c})
	if err == nil && info.(callerInfo).refused == nil {
		d.note("grpc", c)
	}
	if !errors.Is(err, credentials.ErrConnDispatched) {
		_ = c.Close()
	}
	m.Wait()
	time.Sleep(ConnectTimeout) // for the port's timers
	if m.Taken() != 0 {
		d.t.Error("the connection still counts against the limit")
	}
	if c.who != "" && d.got != (service{}) {
		d.t.Errorf("a client without credentials is served as %q", c.who)
	}
}

func (d *detector) note(protocol string, c *Conn) {
	data, _ := io.ReadAll(c) // an error shows as missing data
	d.got = service{protocol, string(data)}
}

func (d *detector) AcceptForward(*Conn) error {
	if d.certificates != nil {
		return errPlain
	}
	return nil
}

func (*detector) Route(c *Conn, first []byte, _ bool) (forward func(), why, err error) {
	if c.IsProbe(first) {
		c.StandBy()
	}
	return nil, nil, nil
}

func (*detector) Admit(context.Context) error { return nil }

func (d *detector) StartStream(_ context.Context, s RawStream) error {
	d.note("raw", s.raw)
	return errGone
}

func (d *detector) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	if Refused(r.Context()) == nil {
		d.got = service{protocol: "http"}
	}
}

// recording is a local client that sends fixed bytes in pieces, ignores the answers, and hangs up.
type recording struct {
	data  io.Reader
	piece int
}

func (r *recording) Read(b []byte) (int, error)     { return r.data.Read(b[:min(len(b), r.piece)]) }
func (*recording) Write(b []byte) (int, error)      { return len(b), nil }
func (*recording) Close() error                     { return nil }
func (*recording) LocalAddr() net.Addr              { return &net.UnixAddr{} }
func (*recording) RemoteAddr() net.Addr             { return &net.UnixAddr{} }
func (*recording) SetDeadline(time.Time) error      { return nil }
func (*recording) SetReadDeadline(time.Time) error  { return nil }
func (*recording) SetWriteDeadline(time.Time) error { return nil }
