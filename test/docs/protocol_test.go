package docs

import (
	"bytes"
	"encoding/hex"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	spb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/dlmtest"
	"dlm/wire"
)

const protocolPage = "docs/protocol.md"

// protocolExample returns the bytes and the last cell of a row in one of the page's tables.
func protocolExample(t *testing.T, name string) (raw []byte, body string) {
	t.Helper()
	row := regexp.MustCompile(`(?m)^\| ` + name + ` \| (.*) \| (.*) \|$`).FindStringSubmatch(read(t, protocolPage))
	if row == nil {
		t.Fatalf("%s has no example %q", protocolPage, name)
	}
	raw, err := hex.DecodeString(strings.NewReplacer("`", "", " ", "").Replace(row[1]))
	check(t, err)
	return raw, strings.Trim(row[2], "`")
}

func protocolBytes(t *testing.T, names ...string) (all []byte) {
	for _, name := range names {
		raw, _ := protocolExample(t, name)
		all = append(all, raw...)
	}
	return all
}

// bufferConn reads what has been written to it.
type bufferConn struct {
	net.Conn
	buffer *bytes.Buffer
}

func (c bufferConn) Read(p []byte) (int, error)  { return c.buffer.Read(p) }
func (c bufferConn) Write(p []byte) (int, error) { return c.buffer.Write(p) }

func decodeExample(t *testing.T, name string, into wire.Message) error {
	return wire.New(bufferConn{buffer: bytes.NewBuffer(protocolBytes(t, name))}, 1<<10).Recv(into)
}

func TestProtocolOpenings(t *testing.T) {
	for opening, parts := range map[wire.Opening][]string{
		{}: {"preface"},
		{Token: "dlm_x", Probe: true, Resume: true}: {"preface with token", "probe", "resume"},
	} {
		var sent bytes.Buffer
		_, err := opening.Begin(bufferConn{buffer: &sent}, 0)
		check(t, err)
		if !bytes.Equal(sent.Bytes(), protocolBytes(t, parts...)) {
			t.Errorf("%q should be % x", parts, sent.Bytes())
		}
	}
}

func TestProtocolMessages(t *testing.T) {
	compare := func(name string, got, want proto.Message) {
		_, body := protocolExample(t, name)
		check(t, prototext.Unmarshal([]byte(body), want))
		if !proto.Equal(got, want) {
			t.Errorf("the bytes of %q mean {%v}, not {%v}", name, got, want)
		}
	}
	for _, name := range []string{"open", "acquire", "release"} {
		var frame dlmv1.ClientFrame
		check(t, decodeExample(t, name, &frame))
		compare(name, &frame, &dlmv1.ClientFrame{})
	}
	var frame dlmv1.ServerFrame
	check(t, decodeExample(t, "grant", &frame))
	compare("grant", &frame, &dlmv1.ServerFrame{})
	compare("end", status.Convert(decodeExample(t, "end", &frame)).Proto(), &spb.Status{})
}

// The examples take and release a lock, given the session and the token that a server chooses.
func TestProtocolWithServer(t *testing.T) {
	raw, err := net.Dial("tcp", dlmtest.Start(t).Addr())
	check(t, err)
	defer raw.Close()
	check(t, raw.SetDeadline(time.Now().Add(time.Minute)))
	_, err = raw.Write(protocolBytes(t, "preface", "probe", "resume"))
	check(t, err)
	conn := wire.New(raw, 4<<20)
	var first dlmv1.ServerFrame
	check(t, conn.Recv(&first))
	if first.GetHello() == nil || first.GetHello().GetFollower() {
		t.Fatalf("got {%v}, want a leader's hello", &first)
	}

	_, err = raw.Write(protocolBytes(t, "open"))
	check(t, err)
	previous := nextSuccess(t, conn)
	for _, name := range []string{"acquire", "release"} {
		var frame dlmv1.ClientFrame
		check(t, decodeExample(t, name, &frame))
		frame.Requests[0].Session = previous.GetSession()
		if release := frame.Requests[0].GetRelease(); release != nil {
			release.Token = previous.GetToken()
		}
		check(t, conn.Send(&frame))
		previous = nextSuccess(t, conn)
	}
}

func nextSuccess(t *testing.T, conn *wire.Conn) *dlmv1.Answer {
	t.Helper()
	var frame dlmv1.ServerFrame
	for len(frame.GetAnswers()) == 0 {
		frame.Reset()
		check(t, conn.Recv(&frame))
	}
	answer := frame.GetAnswers()[0]
	if answer.GetReason() != dlmv1.Reason_REASON_OK {
		t.Fatalf("got {%v}", answer)
	}
	return answer
}
