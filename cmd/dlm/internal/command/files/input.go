package files

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
)

// input reads ahead on a goroutine of its own, so that a signal can interrupt the wait for it, and so
// that lines accumulate while an append is in flight.
type input struct {
	blocks chan []byte   // closed at the end of input, or after an error
	err    error         // set before blocks is closed; nil at the end of input
	taken  atomic.Uint64 // the bytes that have been read from the source

	pending []byte // received from blocks, and not appended yet
}

// blockBytes is the capacity of a pipe.
const blockBytes = 64 << 10

func readAhead(source io.Reader) *input {
	in := &input{blocks: make(chan []byte, ChunkBytes/blockBytes)}
	go func() {
		defer close(in.blocks)
		for buf := make([]byte, blockBytes); ; {
			n, err := source.Read(buf)
			in.taken.Add(uint64(n))
			in.blocks <- bytes.Clone(buf[:n])
			if errors.Is(err, io.EOF) {
				return
			}
			if err != nil {
				in.err = fmt.Errorf("standard input: %w", err)
				return
			}
		}
	}()
	return in
}

// await waits for more input, and adds what has arrived to pending. It returns io.EOF at the end of
// input. If ctx has ended, it adds what has been read so far, and returns the cause.
func (in *input) await(ctx context.Context) error {
	if ctx.Err() == nil {
		select {
		case block, ok := <-in.blocks:
			if !ok {
				return cmp.Or(in.err, io.EOF)
			}
			in.pending = append(in.pending, block...)
		case <-ctx.Done():
		}
	}
	for range len(in.blocks) {
		in.pending = append(in.pending, <-in.blocks...)
	}
	return context.Cause(ctx)
}

// wholeLines returns the length of the complete lines at the start of b.
func wholeLines(b []byte) int { return bytes.LastIndexByte(b, '\n') + 1 }
