package wire

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
)

// recorded keeps what is written to a connection, once it has a place for that.
type recorded struct {
	net.Conn
	to *bytes.Buffer
}

func (r *recorded) Write(b []byte) (int, error) {
	if r.to != nil {
		return r.to.Write(b)
	}
	return r.Conn.Write(b)
}

// A wait that is interrupted at any byte of a message, or of the record that encrypts it, loses nothing.
func TestAwaitIsInterruptedWithoutLoss(t *testing.T) {
	for _, secure := range []bool{false, true} {
		one, other := tcpPair(t)
		tape := &recorded{Conn: other}
		var near, far net.Conn = one, tape
		if secure {
			near, far = encrypted(t, one, tape)
		}
		tape.to = &bytes.Buffer{}
		c, from, want := New(near, testMost), New(far, testMost), sized(t, 20)
		for at, last := 0, false; !last; at++ {
			err := from.Send(want)
			if _, sent := other.Write(tape.to.Next(at)); err != nil || sent != nil {
				t.Fatal(err, sent)
			}
			last = tape.to.Len() == 1
			resume := make(chan func())
			time.AfterFunc(time.Millisecond, func() { resume <- c.Interrupt() })
			if c.Await() {
				t.Fatalf("TLS %v: %d bytes are taken for a message", secure, at)
			}
			(<-resume)()
			if _, err := tape.to.WriteTo(other); err != nil || !c.Await() {
				t.Fatalf("TLS %v: the rest after %d bytes does not come: %v", secure, at, err)
			}
			goOn := c.Interrupt() // too late to matter
			var got dlmv1.BackupPart
			if err := c.Recv(&got); err != nil || !proto.Equal(&got, want) {
				t.Fatalf("TLS %v, interrupted after %d bytes: %v, %v", secure, at, &got, err)
			}
			goOn()
		}
	}
}

func TestAwaitLeavesLargeMessagesAndTheEndToRecv(t *testing.T) {
	one, other := tcpPair(t)
	c, from := New(one, testMost), New(other, testMost)
	const fits = bufferBytes - headerBytes
	for _, n := range []int{fits, fits + 1} {
		if err := from.Send(sized(t, n)); err != nil {
			t.Fatal(err)
		}
		if whole, err := c.Await(), c.Recv(&dlmv1.BackupPart{}); whole != (n == fits) || err != nil {
			t.Errorf("%d bytes: awaited %v, received with %v", n, whole, err)
		}
	}
	_ = other.Close()
	if whole, err := c.Await(), c.Recv(&dlmv1.BackupPart{}); whole || !errors.Is(err, io.EOF) {
		t.Errorf("at the end: awaited %v, received with %v", whole, err)
	}
}
