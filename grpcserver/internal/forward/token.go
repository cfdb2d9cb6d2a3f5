package forward

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"dlm/grpcserver/internal/listener"
	"dlm/wire"
)

// A follower without certificates passes clients on in the clear. An access token must not go that way to another machine, where others could read
// it. A bare connection says first that a token follows. Over HTTP and gRPC one may come in the header of any request, so what the client sends is
// searched before it goes on.

var errTokenStays = status.Error(codes.Unauthenticated,
	"this server refuses the client's access token: it is not the leader, and the connection to the leader is not encrypted, "+
		"so the token could be intercepted. Connect to the leader from the leader's machine, or start the servers with --tls-cert, --tls-key and --tls-client-ca")

// oneMachine says whether both ends of a connection are on this machine.
func OneMachine(c net.Conn) bool {
	here, _ := c.LocalAddr().(*net.TCPAddr)
	there, ok := c.RemoteAddr().(*net.TCPAddr)
	return !ok || there.IP.IsLoopback() || here != nil && here.IP.Equal(there.IP)
}

// tokenSigns are what an authorization header with an access token begins with: as text, in lower case, and as HTTP/2 compresses it. That takes whole
// bytes for "Bearer dlm_", and leaves a bit to the next letter for "bearer dlm_".
var tokenSigns = [][]byte{
	[]byte(listener.Bearer + wire.TokenPrefix),
	[]byte("\xba\x51\xd8\x5b\x14\x92\x8a\x62"),
	[]byte("\x8c\xa3\xb0\xb6\x29\x25\x14\xc4"),
	[]byte("\x8c\xa3\xb0\xb6\x29\x25\x14\xc5"),
}

// tokenless reads from a client until an access token comes, which it keeps.
type tokenless struct {
	io.Reader
	last []byte // of what was read before, as long as the longest sign but for a byte
}

func (t *tokenless) Read(b []byte) (int, error) {
	n, err := t.Reader.Read(b)
	seen := append(t.last, b[:n]...)
	for i, sign := range tokenSigns {
		in := seen
		if i == 0 {
			in = bytes.ToLower(in)
		}
		if bytes.Contains(in, sign) {
			return 0, errTokenStays
		}
	}
	t.last = append([]byte(nil), seen[max(len(seen)-len(tokenSigns[0])+1, 0):]...)
	return n, err
}

// tellTokenStays tells a client that speaks HTTP, of whichever version, why its connection ends.
func tellTokenStays(client net.Conn, first []byte) {
	why := status.Convert(errTokenStays).Message()
	var said []byte
	if listener.IsHTTP(first) {
		body := fmt.Sprintf("{\"reason\":\"forbidden\",\"message\":%q}\n", why)
		said = fmt.Appendf(nil, "HTTP/1.1 %d Forbidden\r\nContent-Type: application/json\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s",
			http.StatusForbidden, len(body), body)
	} else {
		said = refusedCall(why)
	}
	_ = client.SetDeadline(time.Now().Add(listener.RefusalTime))
	if _, err := client.Write(said); err == nil {
		listener.FinishWriting(client)
	}
}

// refusedCall is the answer of gRPC to the first call on a connection, in frames of HTTP/2. Who has a token shows it in each call.
func refusedCall(why string) []byte {
	const headers, goAway, endsStreamAndHeaders, firstCall, status200 = 1, 7, 0x05, 1, 0x88
	text := func(b []byte, s string) []byte { // as HPACK has it
		if len(s) < 127 {
			return append(append(b, byte(len(s))), s...)
		}
		return append(binary.AppendUvarint(append(b, 127), uint64(len(s)-127)), s...)
	}
	frame := func(b []byte, kind, flags byte, stream uint32, body []byte) []byte {
		b = binary.BigEndian.AppendUint32(b, uint32(len(body))<<8|uint32(kind))
		return append(binary.BigEndian.AppendUint32(append(b, flags), stream), body...)
	}
	block := []byte{status200}
	for _, field := range [][2]string{
		{"content-type", "application/grpc"}, {"grpc-status", strconv.Itoa(int(codes.Unauthenticated))}, {"grpc-message", why},
	} {
		block = text(text(append(block, 0), field[0]), field[1])
	}
	said := frame(nil, headers, endsStreamAndHeaders, firstCall, block)
	return frame(said, goAway, 0, 0, []byte{0, 0, 0, firstCall, 0, 0, 0, 0})
}

// sendOn copies what a client sends to the leader.
func (g *Router) sendOn(leader, client net.Conn, first []byte) {
	if g.Private(leader) {
		_, _ = io.Copy(leader, client)
		return
	}
	if _, err := io.Copy(leader, &tokenless{Reader: client}); errors.Is(err, errTokenStays) {
		g.Warn("refused to forward a client's access token: the connection to the leader is not encrypted", "from", client.RemoteAddr().String())
		tellTokenStays(client, first)
	}
}
