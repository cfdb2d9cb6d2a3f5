package wholecluster

import (
	"encoding/binary"
	"io"
	"net"

	dlmv1 "dlm/api/dlm/v1"
)

// tappedConn decodes a divider's messages. See "Framing" in docs/protocol.md.
//
// It removes all values from the messages of an old worker, in both directions. That worker then counts
// every member, and answers nobody, which is the convention of 0.12.
type tappedConn struct {
	net.Conn
	worker  *divider
	opened  bool
	pending []byte
	unread  []byte
}

const prefaceBytes, headerBytes, kindFrame = 8, 5, 1

func framed(out []byte, kind byte, body []byte) []byte {
	return append(binary.BigEndian.AppendUint32(append(out, kind), uint32(len(body))), body...)
}

func (c *tappedConn) Read(b []byte) (int, error) {
	if !c.worker.isOld {
		return c.Conn.Read(b)
	}
	if len(c.unread) == 0 {
		header := make([]byte, headerBytes)
		if _, err := io.ReadFull(c.Conn, header); err != nil {
			return 0, err
		}
		body := make([]byte, binary.BigEndian.Uint32(header[1:]))
		if _, err := io.ReadFull(c.Conn, body); err != nil {
			return 0, err
		}
		if header[0] == kindFrame {
			body = withoutValues(body)
		}
		c.unread = framed(nil, header[0], body)
	}
	n := copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func withoutValues(body []byte) []byte {
	var frame dlmv1.ServerFrame
	if err := frame.UnmarshalVT(body); err != nil {
		panic(err)
	}
	for _, answer := range frame.GetReads() {
		for _, h := range answer.GetLock().GetHolders() {
			h.Value = nil
		}
	}
	body, err := frame.MarshalVT()
	if err != nil {
		panic(err)
	}
	return body
}

func (c *tappedConn) Write(b []byte) (int, error) {
	var out []byte
	c.pending = append(c.pending, b...)
	if !c.opened { // the opening is one write
		out, c.pending, c.opened = append(out, c.pending[:prefaceBytes]...), c.pending[prefaceBytes:], true
	}
	for len(c.pending) >= headerBytes {
		end := headerBytes + int(binary.BigEndian.Uint32(c.pending[1:]))
		if len(c.pending) < end {
			break
		}
		body := c.worker.inspect(c.pending[headerBytes:end])
		out = framed(out, c.pending[0], body)
		c.pending = c.pending[end:]
	}
	_, err := c.Conn.Write(out)
	return len(b), err
}

// inspect counts a frame's requests. It makes a watch hang by pointing it at a lock that never changes.
func (k *divider) inspect(body []byte) []byte {
	var frame dlmv1.ClientFrame
	if err := frame.UnmarshalVT(body); err != nil {
		panic(err)
	}
	for _, r := range frame.GetRequests() {
		if r.GetKeepAlive() == nil {
			k.others.Add(1)
		}
		if acquire := r.GetAcquire(); acquire != nil && k.isOld {
			acquire.Value = nil
		}
		if set := r.GetSetValue(); set != nil && k.isOld {
			set.Value = nil
		}
	}
	for _, r := range frame.GetReads() {
		if r.GetGetLock() != nil {
			k.lookups.Add(1)
			continue
		}
		k.others.Add(1)
		if watch := r.GetWatchLocks(); watch != nil && k.watchesHang.Load() {
			watch.Lock = "unused"
		}
	}
	body, err := frame.MarshalVT()
	if err != nil {
		panic(err)
	}
	return body
}
