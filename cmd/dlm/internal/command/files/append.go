package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/giveup"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/hold/acquiring"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/hold/scripthold"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

func NewAppend(g *cli.Globals) *cobra.Command {
	f, h := &acquiring.Flags{}, &scripthold.Flags{}
	var data string
	var follow bool
	var out output.Format
	cmd := &cobra.Command{
		Use:   "append NAME FILE",
		Short: "Append to a stored file under a lock",
		Long: `Appends standard input, or --data, to FILE under the lock NAME. The first append creates the file,
even without data, and binds it to NAME.

Input of up to 256 KiB is all or nothing, unless it exceeds the limit append-bytes. Larger input is sent
as several appends under the same hold. If dlm fails or is interrupted, it says how many bytes it has
appended and discarded.

With -f, complete lines are appended as they arrive, and an unfinished one at the end of input. Only
a line that does not fit into one append is split. After a signal, dlm reads for up to another
second, appends the complete lines within 5 s, and exits with 128+N.

` + writerHelp,
		Example: `  dlm append journal journal.log --data 'one line
'
  date | dlm append journal journal.log
  ./report.sh | dlm append -f journal journal.log
  dlm lock reports -- sh -c './report.sh | dlm append reports today.txt'`,
		Args:              twoNames("append"),
		ValidArgsFunction: complete.LockAndFile(g),
		RunE: func(cmd *cobra.Command, args []string) error {
			var in io.Reader = os.Stdin
			if cmd.Flags().Changed("data") {
				if follow {
					return exit.Usagef("--follow reads standard input, so it cannot be combined with --data")
				}
				in = strings.NewReader(data)
			}
			return runAppend(g, cmd, f, h, args[0], args[1], in, follow, out)
		},
	}
	f.Add(g, cmd, false)
	h.Add(cmd)
	out.Add(cmd)
	cmd.Flags().StringVar(&data, "data", "", "data to append instead of standard input")
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "append each complete line as it arrives")
	return cmd
}

func twoNames(verb string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != 2 {
			return fmt.Errorf("%s: expected a lock name and a file name; usage: dlm %s", verb, cmd.Use)
		}
		return nil
	}
}

// AppendView is what `append` prints.
type AppendView struct {
	File   string `json:"file" doc:"file name"`
	Lock   string `json:"lock" doc:"lock name"`
	Token  uint64 `json:"token" doc:"fencing token of the hold"`
	Offset uint64 `json:"offset" doc:"offset of the first appended byte"`
	Bytes  uint64 `json:"bytes" doc:"number of bytes appended"`
}

func runAppend(
	g *cli.Globals, cmd *cobra.Command, f *acquiring.Flags, h *scripthold.Flags, name, file string,
	in io.Reader, follow bool, out output.Format,
) error {
	ctx, stop := exit.UntilSignal()
	defer stop()
	writer, err := openWriter(ctx, g, cmd, name, f, h)
	if err != nil {
		return err
	}
	a := &appender{writer: writer, in: readAhead(in), follow: follow, most: ChunkBytes}
	a.view = AppendView{File: file, Lock: name, Token: writer.token}
	if follow {
		err = a.copyLines(ctx)
	} else {
		err = a.copyAll(ctx)
	}
	writer.close()
	if err != nil {
		a.reportBytes()
		return err
	}
	v := a.view
	stop() // nothing is held any more, so a signal may end a write that blocks
	err = out.Print(v, func(w io.Writer) {
		output.Line(w, fmt.Sprintf("%d bytes at offset %d of %s (token %d)",
			v.Bytes, v.Offset, human.Printable(v.File), v.Token))
	})
	if err != nil {
		return fmt.Errorf(
			"the data was appended (%d bytes at offset %d, token %d), but the result could not be printed: %w",
			v.Bytes, v.Offset, v.Token, err)
	}
	return nil
}

// How long `dlm append --follow` goes on after a signal.
const (
	// lastLinesTime is how long dlm keeps reading. The process that writes the input has often got the
	// same signal, and may still write its last lines.
	lastLinesTime = time.Second
	// lastAppendTime is how long the server has to store them. It is below the 10 s after which
	// containers are killed.
	lastAppendTime = 5 * time.Second
)

// appender sends the input as appends, and accounts for every byte that it has read.
type appender struct {
	writer *fileWriter
	in     *input
	view   AppendView
	follow bool

	most        int  // the maximum number of bytes in one append
	created     bool // an append has succeeded
	unconfirmed int  // the bytes of a failed append that may have taken effect
}

// copyAll appends the input in full chunks, so that a small input is all or nothing.
func (a *appender) copyAll(ctx context.Context) error {
	reading, cancel := a.whileHeld(ctx)
	defer cancel()
	for {
		err := a.in.await(reading)
		if errors.Is(err, io.EOF) {
			return a.finish(ctx)
		}
		if err != nil {
			return err
		}
		if err := a.store(ctx, len(a.in.pending)/ChunkBytes*ChunkBytes); err != nil {
			return err
		}
	}
}

// finish appends the rest of the input. Empty input causes one empty append, which creates the file.
func (a *appender) finish(ctx context.Context) error {
	if !a.created && len(a.in.pending) == 0 {
		return a.send(ctx, nil)
	}
	return a.store(ctx, len(a.in.pending))
}

// copyLines appends complete lines as they arrive. A signal ends ctx, but not the append in flight.
func (a *appender) copyLines(ctx context.Context) error {
	sending, cancelSending := outlast(ctx, giveup.OnServer(lastAppendTime))
	defer cancelSending()
	listening, cancelListening := outlast(ctx, lastLinesTime)
	defer cancelListening()
	reading, cancel := a.whileHeld(listening)
	defer cancel()

	// An empty append creates the file, so that readers can follow it. It also reveals an error before
	// the first line arrives.
	if err := a.send(sending, nil); err != nil {
		return err
	}
	for {
		end := a.in.await(reading)
		if errors.Is(end, io.EOF) && !a.endedBySignal(ctx) {
			return a.finish(sending)
		}
		if lost := context.Cause(a.writer.held); lost != nil {
			return lost
		}
		n := wholeLines(a.in.pending)
		if len(a.in.pending)-n >= ChunkBytes { // a line that is too long to wait for
			n = len(a.in.pending)
		}
		if err := a.store(sending, n); err != nil {
			return err
		}
		if end != nil {
			return cmp.Or(context.Cause(ctx), end)
		}
	}
}

// signalLag is how much later than the input's producer dlm may notice a signal that was sent to both.
const signalLag = 250 * time.Millisecond

// endedBySignal reports whether a signal explains the end of the input. If the last line is incomplete, it
// first waits briefly for a late signal.
func (a *appender) endedBySignal(ctx context.Context) bool {
	if wholeLines(a.in.pending) < len(a.in.pending) {
		select {
		case <-ctx.Done():
		case <-time.After(signalLag):
		}
	}
	return ctx.Err() != nil
}

// outlast returns a context that ends a while after ctx, with the same cause.
func outlast(ctx context.Context, by time.Duration) (context.Context, func()) {
	later, cancel := context.WithCancelCause(context.Background())
	stop := context.AfterFunc(ctx, func() {
		time.AfterFunc(by, func() { cancel(context.Cause(ctx)) })
	})
	return later, func() { stop(); cancel(nil) }
}

// whileHeld returns a context that also ends when the lock is lost.
func (a *appender) whileHeld(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(a.writer.held, func() { cancel(context.Cause(a.writer.held)) })
	return ctx, func() { stop(); cancel(nil) }
}

// store appends the first n pending bytes. It learns the limit append-bytes from a rejection, because the
// caller may lack the permission to read the limits.
func (a *appender) store(ctx context.Context, n int) error {
	for n > 0 {
		piece := a.in.pending[:min(n, a.most)]
		if lines := wholeLines(piece); a.follow && len(piece) < n && lines > 0 {
			piece = piece[:lines]
		}
		err := a.send(ctx, piece)
		if limit := enclosing.ExceededLimit(err); limit > 0 && limit < uint64(len(piece)) {
			a.most = int(limit)
			continue
		}
		if err != nil {
			return err
		}
		a.in.pending, n = a.in.pending[len(piece):], n-len(piece)
	}
	return nil
}

// send makes one append.
func (a *appender) send(ctx context.Context, data []byte) error {
	offset, err := a.writer.send(ctx, enclosing.Request{Op: "append", File: a.view.File, Data: data})
	if err != nil {
		if !hadNoEffect(err) {
			a.unconfirmed = len(data)
		}
		return err
	}
	if !a.created {
		a.created, a.view.Offset = true, offset
	}
	a.view.Bytes += uint64(len(data))
	return nil
}

// unsentError is a failure that occurred before the append was sent.
type unsentError struct{ error }

func (e unsentError) Unwrap() error { return e.error }

// hadNoEffect reports whether an append that failed with err has certainly not been stored.
func hadNoEffect(err error) bool {
	if code := exit.CodeOf(err); code == exit.Usage || code == exit.Refused || errors.As(err, new(unsentError)) {
		return true
	}
	rejected, ok := errors.AsType[*client.Error](err)
	if !ok || rejected.Answer == nil {
		return false
	}
	switch rejected.Reason {
	case dlmv1.Reason_REASON_STALE_TOKEN, dlmv1.Reason_REASON_LOCK_REVOKED, dlmv1.Reason_REASON_HOLD_LIMIT,
		dlmv1.Reason_REASON_WRONG_LOCK, dlmv1.Reason_REASON_NOT_EXCLUSIVE, dlmv1.Reason_REASON_LIMIT:
		return true
	}
	return false
}

// reportBytes says, after a failure, what has become of the input that was read.
func (a *appender) reportBytes() {
	var facts []string
	add := func(bytes uint64, what string) {
		if bytes > 0 {
			facts = append(facts, fmt.Sprintf("%d bytes %s", bytes, what))
		}
	}
	add(a.view.Bytes, "were appended")
	add(uint64(a.unconfirmed), "may or may not have been appended")
	add(a.in.taken.Load()-a.view.Bytes-uint64(a.unconfirmed), "of input were discarded")
	if len(facts) > 0 {
		fmt.Fprintln(stdio.Stderr, "dlm:", strings.Join(facts, "; "))
	}
}
