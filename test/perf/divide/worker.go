package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/wire"
)

// The lines that a worker prints.
const (
	lineReady   = "ready"
	lineStart   = "start"
	lineEnd     = "end"
	lineLookup  = "lookup"
	lineRequest = "request" // any other request or read, also a repeated one
)

// runWorker joins the fleet at the first line of its input, and leaves at its end. Its work stops at once.
func runWorker(ctx context.Context, servers string, partitions int) error {
	fmt.Println(lineReady)
	input := bufio.NewReader(os.Stdin)
	if _, err := input.ReadString('\n'); err != nil {
		return err
	}
	ctx, leave := context.WithCancel(ctx)
	go func() {
		defer leave()
		_, _ = io.Copy(io.Discard, input)
	}()
	c, err := client.Dial(servers, client.WithNetwork(countingNetwork{net.DefaultResolver}))
	if err != nil {
		return err
	}
	defer c.Close()
	err = c.Divide(ctx, "orders", partitions, func(ctx context.Context, _ int, _ *client.Lock) error {
		fmt.Println(lineStart)
		<-ctx.Done()
		fmt.Println(lineEnd)
		return nil
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// countingNetwork prints a line for each request that the client sends.
type countingNetwork struct{ *net.Resolver }

func (countingNetwork) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	sent, copies := io.Pipe()
	go func() { sent.CloseWithError(printRequests(sent)) }()
	return copyingConn{conn, copies}, nil
}

type copyingConn struct {
	net.Conn
	copies io.WriteCloser
}

func (c copyingConn) Write(b []byte) (int, error) { return io.MultiWriter(c.Conn, c.copies).Write(b) }

func (c copyingConn) Close() error {
	_ = c.copies.Close()
	return c.Conn.Close()
}

// printRequests decodes a connection's messages. See "Framing" in docs/protocol.md.
func printRequests(sent io.Reader) error {
	if _, err := io.CopyN(io.Discard, sent, int64(len(wire.Preface))); err != nil {
		return err
	}
	for {
		var header struct {
			Kind   byte
			Length uint32
		}
		if err := binary.Read(sent, binary.BigEndian, &header); err != nil {
			return err
		}
		body := make([]byte, header.Length)
		if _, err := io.ReadFull(sent, body); err != nil {
			return err
		}
		var frame dlmv1.ClientFrame
		if err := frame.UnmarshalVT(body); err != nil {
			return err
		}
		for range frame.GetRequests() {
			fmt.Println(lineRequest)
		}
		for _, read := range frame.GetReads() {
			if read.GetGetLock() != nil {
				fmt.Println(lineLookup)
			} else {
				fmt.Println(lineRequest)
			}
		}
	}
}
