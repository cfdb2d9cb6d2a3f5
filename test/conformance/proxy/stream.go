package proxy

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/wire"
)

// The header of a message of package wire is its kind and its length.
const (
	headerBytes = 5
	kindFrame   = 1
)

func (p *Proxy) serveStreams(l net.Listener, address int) {
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			p.track(client, true)
			defer p.track(client, false)
			defer client.Close()
			member := p.memberFor(address)
			if server, err := net.Dial("tcp", p.members[member]); err == nil {
				(&stream{proxy: p, member: member, client: client, server: server}).run()
			}
		}()
	}
}

// memberFor returns the member for a stream that has arrived at an address.
func (p *Proxy) memberFor(address int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.balance != nil {
		return p.balance(Other)
	}
	return address
}

// waitWhileFrozen returns when a member runs, or the proxy is closed.
func (p *Proxy) waitWhileFrozen(member int) {
	p.mu.Lock()
	resumed := p.frozen[member]
	p.mu.Unlock()
	if resumed != nil {
		p.wait(Fate{Until: resumed})
	}
}

// stream is one connection of a client. The proxy puts each request and answer into a frame of
// its own, so that each can have its own fate.
type stream struct {
	proxy          *Proxy
	member         int
	client, server net.Conn
	kinds          sync.Map       // requestID to Kind, because an answer does not name its operation
	releases       sync.Map       // requestID to the token, in decimal
	reads          sync.Map       // the IDs of the reads of kind Read
	late           sync.WaitGroup // requests that keep the connection to the server open
}

type requestID struct{ session, sequence uint64 }

func (s *stream) run() {
	defer s.server.Close()
	defer context.AfterFunc(s.proxy.ctx, func() { _ = s.server.Close() })()
	go func() {
		s.answers()
		_ = s.client.Close()
	}()
	s.requests()
	s.late.Wait()
}

func (s *stream) requests() {
	in := bufio.NewReader(s.client)
	if _, err := in.Peek(len(wire.Preface)); err != nil {
		return
	}
	// A probe counts only if it arrives together with the preface.
	opening := len(wire.Preface)
	if first, _ := in.Peek(in.Buffered()); string(first) == wire.Preface+wire.Probe {
		opening = len(first)
	}
	if _, err := io.CopyN(s.server, in, int64(opening)); err != nil {
		return
	}
	for {
		var frame dlmv1.ClientFrame
		if raw, err := readMessage(in); err != nil || frame.UnmarshalVT(raw[headerBytes:]) != nil {
			return
		}
		if all := frame.GetRequests(); len(all) > 1 && all[0].GetRelease() != nil && all[1].GetAcquire() != nil {
			s.proxy.share()
		}
		for _, r := range frame.GetRequests() {
			kind := kindOf(r)
			if kind == Acquire {
				s.proxy.use(strconv.FormatUint(r.GetSession(), 10))
			}
			if token := r.GetRelease().GetToken(); token != 0 {
				s.releases.Store(requestID{r.GetSession(), r.GetSequence()}, strconv.FormatUint(token, 10))
			}
			s.kinds.Store(requestID{r.GetSession(), r.GetSequence()}, kind)
			s.send(Message{Kind: kind}, 0, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{r}})
		}
		if frame.Requests = nil; frame.SizeVT() > 0 {
			s.send(Message{Kind: s.kindOfReads(frame.GetReads())}, 0, &frame)
		}
	}
}

// kindOfReads returns Read if one of a frame's reads is of that kind.
func (s *stream) kindOfReads(reads []*dlmv1.Read) Kind {
	kind := Other
	for _, r := range reads {
		switch r.GetOp().(type) {
		case *dlmv1.Read_GetLock, *dlmv1.Read_CheckToken, *dlmv1.Read_ReadFile, *dlmv1.Read_ListFiles:
			kind = Read
			s.reads.Store(r.GetId(), true)
		}
	}
	return kind
}

// describeRest describes a frame without its notices and its answers to requests.
func (s *stream) describeRest(frame *dlmv1.ServerFrame) Message {
	for _, a := range frame.GetReads() {
		if _, ok := s.reads.Load(a.GetId()); ok {
			return Message{Kind: Read, Answer: true, OK: a.GetReason() == dlmv1.Reason_REASON_OK}
		}
	}
	return Message{Kind: Other, Answer: true}
}

func kindOf(r *dlmv1.Request) Kind {
	switch r.GetOp().(type) {
	case *dlmv1.Request_Open:
		return Open
	case *dlmv1.Request_Acquire:
		return Acquire
	case *dlmv1.Request_KeepAlive, *dlmv1.Request_Renew:
		return Renew
	case *dlmv1.Request_Append, *dlmv1.Request_Delete:
		return Append
	case *dlmv1.Request_Close, *dlmv1.Request_Release, *dlmv1.Request_Cancel, *dlmv1.Request_Abandon:
		return Close
	}
	return Other
}

func (s *stream) answers() {
	in := bufio.NewReader(s.server)
	for {
		raw, err := readMessage(in)
		if err != nil {
			return
		}
		var frame dlmv1.ServerFrame
		if raw[0] != kindFrame || frame.UnmarshalVT(raw[headerBytes:]) != nil {
			_, _ = s.client.Write(raw) // why the server ends the stream
			return
		}
		answers, notices := frame.GetAnswers(), frame.GetNotices()
		if frame.Answers, frame.Notices = nil, nil; frame.SizeVT() > 0 {
			s.proxy.disguise(frame.GetHello())
			s.send(s.describeRest(&frame), 0, &frame)
		}
		if len(notices) > 0 {
			s.send(Message{Kind: Notice, Answer: true}, 0, &dlmv1.ServerFrame{Notices: notices})
		}
		for _, a := range answers {
			m := Message{Kind: Other, Answer: true, OK: a.GetReason() == dlmv1.Reason_REASON_OK}
			if len(a.GetKey()) > 0 {
				m.Kind = Open
			} else if kind, ok := s.kinds.Load(requestID{a.GetSession(), a.GetSequence()}); ok {
				m.Kind = kind.(Kind)
			}
			if token, ok := s.releases.Load(requestID{a.GetSession(), a.GetSequence()}); ok && m.OK {
				s.proxy.release([]string{token.(string)})
			}
			s.send(m, a.GetToken(), &dlmv1.ServerFrame{Answers: []*dlmv1.Answer{a}})
		}
	}
}

// disguise replaces the members' addresses with the proxy's. The client would otherwise dial the
// leader directly.
func (p *Proxy) disguise(hello *dlmv1.Hello) {
	if hello == nil {
		return
	}
	ours := func(address string) string {
		if i := slices.Index(p.members, address); i >= 0 {
			return p.Addresses[i%len(p.Addresses)] // a load balancer has only one
		}
		return address
	}
	hello.Next = ours(hello.GetNext())
	for i, address := range hello.GetMembers() {
		hello.Members[i] = ours(address)
	}
}

// send gives a frame its fate. It ignores write errors, because the connection's reader gets them
// too. Concurrent writes to a TCP connection do not interleave.
func (s *stream) send(m Message, token uint64, frame wire.Message) {
	s.proxy.waitWhileFrozen(s.member)
	content := contentOf(frame)
	fate := s.proxy.decide(m, content, token)
	raw, to := encode(frame), s.server
	if m.Answer {
		to = s.client
	}
	switch fate.Fault {
	case Pass, Duplicate:
		_, _ = to.Write(raw)
	case Refuse:
		if content.Request != nil {
			raw, to = encode(fate.answerTo(content.Request)), s.client
		}
		_, _ = to.Write(raw)
	case Cut:
		_, _ = to.Write(raw[:len(raw)/2])
		_, _ = s.client.Close(), s.server.Close()
	}
	if fate.Fault != Delay && fate.Fault != Duplicate {
		return
	}
	deliver := func() {
		s.proxy.wait(fate)
		_, _ = to.Write(raw)
	}
	if m.Answer {
		go deliver()
		return
	}
	s.late.Go(func() {
		deliver()
		s.proxy.delivered()
	})
}

func encode(frame wire.Message) []byte {
	raw := make([]byte, headerBytes+frame.SizeVT())
	raw[0] = kindFrame
	binary.BigEndian.PutUint32(raw[1:], uint32(len(raw)-headerBytes))
	_, _ = frame.MarshalToSizedBufferVT(raw[headerBytes:]) // it fits
	return raw
}

// readMessage returns the next message with its header.
func readMessage(in *bufio.Reader) ([]byte, error) {
	header, err := in.Peek(headerBytes)
	if err != nil {
		return nil, err
	}
	raw := make([]byte, headerBytes+int(binary.BigEndian.Uint32(header[1:])))
	_, err = io.ReadFull(in, raw)
	return raw, err
}
