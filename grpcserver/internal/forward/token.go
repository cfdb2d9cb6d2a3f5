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

// Without TLS a follower forwards in plaintext, and an access token must not travel to another machine
// that way. The raw TCP transport announces an access token in its preface. HTTP and gRPC can carry one
// in any request, so their bytes are scanned before they are forwarded.

var errTokenStays = status.Error(codes.Unauthenticated,
	"this server refuses the client's access token: it is not the leader, and the connection to the leader is not encrypted, "+
		"so the token could be intercepted. Connect to the leader from the leader's machine, or start the servers with --tls-cert, --tls-key and --tls-client-ca")

// tokenSigns are the byte patterns that begin an authorization header with an access token: as
// lower-case text, and Huffman-coded by HTTP/2. The code of "Bearer dlm_" fills whole bytes. That of
// "bearer dlm_" shares a bit with the next letter, so it has two forms.
var tokenSigns = [][]byte{
	[]byte(listener.Bearer + wire.TokenPrefix),
	[]byte("\xba\x51\xd8\x5b\x14\x92\x8a\x62"),
	[]byte("\x8c\xa3\xb0\xb6\x29\x25\x14\xc4"),
	[]byte("\x8c\xa3\xb0\xb6\x29\x25\x14\xc5"),
}

// tokenless reads from a client, and fails instead of returning an access token.
type tokenless struct {
	io.Reader
	last []byte // the end of the previous read, in case a pattern spans two reads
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

// tellTokenStays tells an HTTP or gRPC client why its connection ends.
func tellTokenStays(client net.Conn, first []byte) {
	why := status.Convert(errTokenStays).Message()
	var said []byte
	if listener.IsHTTP(first) {
		body := fmt.Sprintf("{\"reason\":\"forbidden\",\"message\":%q,\"expired\":false}\n", why)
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

// refusedCall returns the HTTP/2 frames that fail the first gRPC call of a connection. A client
// with a token sends it in every call.
func refusedCall(why string) []byte {
	const headers, goAway, endsStreamAndHeaders, firstCall, status200 = 1, 7, 0x05, 1, 0x88
	text := func(b []byte, s string) []byte { // an HPACK string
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
func (rt *Router) sendOn(leader, client net.Conn, first []byte) {
	if rt.Private(leader) {
		_ = pipe(leader, client)
		return
	}
	if err := pipe(leader, &tokenless{Reader: client}); errors.Is(err, errTokenStays) {
		rt.Warn("refused to forward a client's access token: the connection to the leader is not encrypted", "from", client.RemoteAddr().String())
		tellTokenStays(client, first)
	}
}
