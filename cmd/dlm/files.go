package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/internal/human"
)

// fileView is one file as printed.
type fileView struct {
	File     string `json:"file" doc:"file name"`
	Lock     string `json:"lock" doc:"the lock that the file is bound to"`
	Length   uint64 `json:"length" doc:"length in bytes"`
	Checksum string `json:"crc32c" doc:"checksum of the whole file, in hexadecimal"`
}

func newFiles(g *globals) *cobra.Command {
	var out format
	cmd := &cobra.Command{
		Use:   "files [PREFIX]",
		Short: "List stored files and their locks",
		Long: `Lists the stored files whose names start with PREFIX (default: all). Shows each file's lock, its
length in bytes and its CRC-32C checksum. A file is bound to the lock used for its first append.`,
		Example: `  dlm files
  dlm files logs/ -o json`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: g.completeFiles,
		RunE: func(_ *cobra.Command, args []string) error {
			return g.withClient(func(ctx context.Context, c *client.Client) error {
				read := func(ctx context.Context) iter.Seq2[*dlmv1.FileInfo, error] {
					return c.Files(ctx, strings.Join(args, ""))
				}
				return printList(ctx, g, out, read, viewFile, []any{"FILE", "LOCK", "LENGTH", "CRC-32C"}, func(w io.Writer, f fileView) {
					line(w, human.Printable(f.File), human.Printable(f.Lock), f.Length, f.Checksum)
				})
			})
		},
	}
	out.add(cmd)
	return cmd
}

func viewFile(f *dlmv1.FileInfo) fileView {
	return fileView{f.GetFile(), f.GetLock(), f.GetLength(), fmt.Sprintf("%08x", f.GetChecksum())}
}

// pollFile is how often `cat -f` looks for more.
const pollFile = 300 * time.Millisecond

func newCat(g *globals) *cobra.Command {
	var follow bool
	var offset uint64
	cmd := &cobra.Command{
		Use:   "cat FILE",
		Short: "Print a stored file",
		Long: `Writes the contents of FILE to standard output. Each chunk is a consistent read and is verified
against its checksums.

With -f, keeps printing new data until dlm is interrupted, the file is deleted (exit code 73), or no
server responds within --connect-timeout (exit code 72).`,
		Example: `  dlm cat journal.log
  dlm cat journal.log --offset 4096 | tail
  timeout 2s dlm cat -f journal.log || true`,
		Args:              oneName("cat", "file"),
		ValidArgsFunction: g.completeFiles,
		RunE: func(_ *cobra.Command, args []string) error {
			return g.withClient(func(ctx context.Context, c *client.Client) error {
				return g.cat(ctx, c, args[0], offset, follow)
			})
		},
	}
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "keep printing data as it is appended")
	cmd.Flags().Uint64Var(&offset, "offset", 0, "skip this many `bytes`")
	return cmd
}

// cat gives every read --connect-timeout, however long the file is.
func (g *globals) cat(ctx context.Context, c *client.Client, name string, offset uint64, follow bool) error {
	for {
		ask, cancel := g.bounded(ctx)
		a, err := c.Query(ask, fmt.Sprintf("read %q at %d", name, offset),
			&dlmv1.Read{Op: &dlmv1.Read_ReadFile{ReadFile: &dlmv1.ReadFile{File: name, Offset: offset, Bytes: chunkBytes}}})
		cancel()
		if err != nil {
			return err
		}
		if length := a.GetFiles()[0].GetLength(); length < offset {
			return &exitError{exitAbsent, fmt.Errorf("%q has only %d bytes, so offset %d is past its end (was it deleted and recreated?)", name, length, offset)}
		}
		if _, err := os.Stdout.Write(a.GetData()); err != nil {
			return err
		}
		offset += uint64(len(a.GetData()))
		if len(a.GetData()) > 0 {
			continue
		}
		if !follow {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pollFile):
		}
	}
}

// chunkBytes is how much of a file is sent or read at once.
const chunkBytes = 256 << 10

// guard is the hold under which a file is changed: one that is taken for it, or that a script or dlm lock has.
type guard struct {
	lock  string
	token uint64
	send  func(ctx context.Context, e controlRequest) (offset uint64, err error)
	end   func()
}

// guard finds the hold that the environment or the flags name, or takes the lock. Then it heeds what keeps a change waiting.
func (g *globals) guard(ctx context.Context, cmd *cobra.Command, name string, f *lockFlags, h *holdFlags) (*guard, error) {
	gd, err := g.findGuard(ctx, cmd, name, f, h)
	if err != nil {
		return nil, err
	}
	send := gd.send
	gd.send = func(ctx context.Context, e controlRequest) (offset uint64, err error) {
		need := uint64(needAny)
		if e.Op == "append" {
			need = needAppend
		}
		err = g.heed(ctx, f, need, func(ctx context.Context) (err error) {
			offset, err = send(ctx, e)
			return err
		})
		return offset, err
	}
	return gd, nil
}

func (g *globals) findGuard(ctx context.Context, cmd *cobra.Command, name string, f *lockFlags, h *holdFlags) (*guard, error) {
	if a, ok, err := g.findAbove(name); ok && h.session == 0 {
		if err != nil {
			return nil, err
		}
		if h.token != 0 {
			a.token = h.token
		}
		v, err := dialControl(a)
		if err != nil {
			return nil, err
		}
		return &guard{name, a.token, func(ctx context.Context, e controlRequest) (uint64, error) {
			ctx, cancel := g.patient(ctx)
			defer cancel()
			return v.send(ctx, e)
		}, v.close}, nil
	}
	held, err := h.find(name)
	if err != nil {
		return nil, err
	}
	ours := h.session != 0 || held.session != 0 && os.Getenv("DLM_LOCK") == name
	if !ours && held.session != 0 && refuseOwn(held.session) == nil {
		// The session may hold it beside the lock that the environment names: to acquire it would wait for ourselves.
		if ours, err = g.holds(ctx, f, &held); err != nil {
			return nil, err
		}
	}
	if ours {
		return g.scriptGuard(ctx, held)
	}
	opts, err := f.options(cmd, owner{cmd.CommandPath(), os.Getpid()})
	if err != nil {
		return nil, err
	}
	c, s, err := g.open(ctx, f)
	if err != nil {
		return nil, err
	}
	l, err := g.take(ctx, c, s, name, f, opts)
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	send := func(ctx context.Context, e controlRequest) (uint64, error) {
		return g.change(ctx, s, name, l.Token(), e)
	}
	return &guard{name, l.Token(), send, func() { release(l, releaseTimeout); _ = c.Close() }}, nil
}

// holds reports whether the session of h has the lock now, and fills in the token.
func (g *globals) holds(ctx context.Context, f *lockFlags, h *hold) (ours bool, err error) {
	c, err := g.dial()
	if err != nil {
		return false, err
	}
	defer func() { _ = c.Close() }()
	ctx, enough := f.reach(ctx)
	defer enough()
	ctx, cancel := g.bounded(ctx)
	defer cancel()
	info, err := c.GetLock(ctx, h.lock)
	for _, holder := range info.GetHolders() {
		if holder.GetSession() == h.session {
			ours, h.token = true, holder.GetToken()
		}
	}
	return ours, err
}

// scriptGuard is the hold of a session that `dlm acquire` has left. What became of it the server says at each change.
func (g *globals) scriptGuard(ctx context.Context, h hold) (*guard, error) {
	if err := refuseOwn(h.session); err != nil {
		return nil, err
	}
	if h.token == 0 {
		loan, err := g.attach(ctx, h.session)
		if err != nil {
			return nil, err
		}
		defer loan.leave()
		if h.in(loan.s) == nil {
			return nil, h.lost(ctx, g, loan.s)
		}
	}
	// The session is taken over for each change alone: what comes in may be slow, and the script renews meanwhile.
	send := func(ctx context.Context, e controlRequest) (uint64, error) {
		loan, err := g.attach(ctx, h.session)
		if err != nil {
			return 0, err
		}
		defer loan.leave()
		offset, err := g.change(ctx, loan.s, h.lock, h.token, e)
		if now := h.replaced(loan.s, err); now != nil {
			return 0, now
		}
		return offset, err
	}
	return &guard{h.lock, h.token, send, func() {}}, nil
}

// change runs a request under a hold of a session.
func (g *globals) change(ctx context.Context, s *client.Session, lock string, token uint64, e controlRequest) (offset uint64, err error) {
	ctx, cancel := g.patient(ctx)
	defer cancel()
	what := fmt.Sprintf("append to %q under %q (token %d)", e.File, lock, token)
	data := slices.Clone(e.Data) // the library may send it again while the caller fills its buffer anew
	r := &dlmv1.Request{Op: &dlmv1.Request_Append{Append: &dlmv1.Append{File: e.File, Lock: lock, Token: token, Data: data}}}
	if e.Op == "delete" {
		what = fmt.Sprintf("remove %q under %q (token %d)", e.File, lock, token)
		r.Op = &dlmv1.Request_Delete{Delete: &dlmv1.Delete{File: e.File, Lock: lock, Token: token}}
	}
	a, err := s.Request(ctx, what, r)
	return a.GetOffset(), err
}

const guardHelp = `dlm acquires the lock for the operation and releases it afterwards. If the lock is already held
by an enclosing 'dlm lock', by 'dlm acquire --export' or by the session in --session, dlm uses that
hold. If that hold was lost, nothing is changed and the exit code is 70.`

func newAppend(g *globals) *cobra.Command {
	f, h := &lockFlags{}, &holdFlags{}
	var data string
	var out format
	cmd := &cobra.Command{
		Use:   "append NAME FILE",
		Short: "Append to a stored file under a lock",
		Long: `Appends standard input, or --data, to FILE under the lock NAME. The first append creates the file,
even without data, and binds it to NAME. Input larger than 256 KiB is sent as several appends under
the same hold.

` + guardHelp + `

` + exitCodeHelp,
		Example: `  dlm append journal journal.log --data 'one line
'
  date | dlm append journal journal.log
  dlm lock reports -- sh -c './report.sh | dlm append reports today.txt'`,
		Args:              twoNames("append"),
		ValidArgsFunction: g.completeLockAndFile,
		RunE: func(cmd *cobra.Command, args []string) error {
			var in io.Reader = os.Stdin
			if cmd.Flags().Changed("data") {
				in = strings.NewReader(data)
			}
			return g.runAppend(cmd, f, h, args[0], args[1], in, out)
		},
	}
	f.add(g, cmd, false)
	h.add(cmd)
	out.add(cmd)
	cmd.Flags().StringVar(&data, "data", "", "data to append instead of standard input")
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

// appendView is what `append` prints.
type appendView struct {
	File   string `json:"file" doc:"file name"`
	Lock   string `json:"lock" doc:"lock name"`
	Token  uint64 `json:"token" doc:"fencing token of the hold"`
	Offset uint64 `json:"offset" doc:"offset of the first appended byte"`
	Bytes  uint64 `json:"bytes" doc:"number of bytes appended"`
}

func (g *globals) runAppend(cmd *cobra.Command, f *lockFlags, h *holdFlags, name, file string, in io.Reader, out format) error {
	ctx, stop := untilSignal()
	defer stop()
	gd, err := g.guard(ctx, cmd, name, f, h)
	if err != nil {
		return err
	}
	v := appendView{File: file, Lock: name, Token: gd.token}
	err = gd.copy(ctx, &v, in)
	gd.end()
	if err != nil {
		if v.Bytes > 0 {
			err = fmt.Errorf("%w (%d bytes were appended)", err, v.Bytes)
		}
		return err
	}
	stop() // nothing is held any more, so a signal may end a write that blocks
	err = out.print(v, func(w io.Writer) {
		line(w, fmt.Sprintf("%d bytes at offset %d of %s (token %d)", v.Bytes, v.Offset, human.Printable(v.File), v.Token))
	})
	if err != nil {
		return fmt.Errorf("the data was appended (%d bytes at offset %d, token %d), but the result could not be printed: %w", v.Bytes, v.Offset, v.Token, err)
	}
	return nil
}

// copy appends what comes in, chunk by chunk; nothing at all is one empty append.
func (gd *guard) copy(ctx context.Context, v *appendView, in io.Reader) error {
	buf := make([]byte, chunkBytes)
	for first := true; ; first = false {
		n, end := interruptibly(ctx, func() (int, error) { return io.ReadFull(in, buf) })
		last := errors.Is(end, io.EOF) || errors.Is(end, io.ErrUnexpectedEOF)
		if end != nil && !last {
			return fmt.Errorf("standard input: %w", end)
		}
		if n > 0 || first {
			offset, err := gd.send(ctx, controlRequest{Op: "append", File: v.File, Data: buf[:n]})
			if err != nil {
				return err
			}
			if first {
				v.Offset = offset
			}
			v.Bytes += uint64(n)
		}
		if last {
			return nil
		}
	}
}

func newRm(g *globals) *cobra.Command {
	f, h := &lockFlags{}, &holdFlags{}
	cmd := &cobra.Command{
		Use:   "rm FILE",
		Short: "Delete a stored file",
		Long: `Deletes FILE under the lock that it is bound to, which 'dlm files' shows.

` + guardHelp + `

` + exitCodeHelp,
		Example:           `  dlm rm journal.log --wait 5s`,
		Args:              oneName("rm", "file"),
		ValidArgsFunction: g.completeFiles,
		RunE: func(cmd *cobra.Command, args []string) error {
			name, err := g.guardOf(f, args[0])
			if err != nil {
				return err
			}
			ctx, stop := untilSignal()
			defer stop()
			gd, err := g.guard(ctx, cmd, name, f, h)
			if err != nil {
				return err
			}
			defer gd.end()
			_, err = gd.send(ctx, controlRequest{Op: "delete", File: args[0]})
			return err
		},
	}
	f.add(g, cmd, false)
	h.add(cmd)
	return cmd
}

// guardOf is the lock that a file is bound to.
func (g *globals) guardOf(f *lockFlags, file string) (lock string, err error) {
	err = g.withClient(func(ctx context.Context, c *client.Client) error {
		ctx, enough := f.reach(ctx)
		defer enough()
		ctx, cancel := g.bounded(ctx)
		defer cancel()
		a, err := c.Query(ctx, fmt.Sprintf("look up %q", file),
			&dlmv1.Read{Op: &dlmv1.Read_ReadFile{ReadFile: &dlmv1.ReadFile{File: file, Bytes: 1}}})
		if err == nil {
			lock = a.GetFiles()[0].GetLock()
		}
		return err
	})
	return lock, err
}
