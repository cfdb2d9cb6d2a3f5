package files

import (
	"context"
	"fmt"
	"math"
	"os"
	"slices"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/hold/acquiring"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/hold/scripthold"
	"dlm/cmd/internal/human"
)

// fileWriter appends to files and deletes them under a hold. The hold belongs to an enclosing `dlm
// lock`, to a script, or to this command alone.
type fileWriter struct {
	lock  string
	token uint64
	send  func(ctx context.Context, e enclosing.Request) (offset uint64, err error)
	close func()
	held  context.Context // ends when a hold that belongs to this command alone is lost
}

// openWriter returns a writer under the named lock, whose writes report a full disk.
func openWriter(
	ctx context.Context, g *cli.Globals, cmd *cobra.Command, name string, f *acquiring.Flags, h *scripthold.Flags,
) (*fileWriter, error) {
	writer, err := findOrAcquireWriter(ctx, g, cmd, name, f, h)
	if err != nil {
		return nil, err
	}
	send := writer.send
	writer.send = func(ctx context.Context, e enclosing.Request) (offset uint64, err error) {
		need := acquiring.DiskNeed{Level: acquiring.DiskRejectsAll}
		if e.Op == "append" {
			need = acquiring.DiskNeed{Level: acquiring.DiskRejectsAppends, File: e.File}
		}
		err = acquiring.RunWatchingDisk(ctx, g, f, need, func(ctx context.Context) (err error) {
			offset, err = send(ctx, e)
			return err
		})
		return offset, err
	}
	return writer, nil
}

// findOrAcquireWriter uses the hold that the environment or the flags name, or else acquires the lock.
func findOrAcquireWriter(
	ctx context.Context, g *cli.Globals, cmd *cobra.Command, name string, f *acquiring.Flags, h *scripthold.Flags,
) (*fileWriter, error) {
	if a, ok, err := enclosing.Find(g, name); ok && h.Session == 0 {
		if err != nil {
			return nil, err
		}
		if h.Token != 0 {
			a.Token = h.Token
		}
		v, err := enclosing.Dial(a)
		if err != nil {
			return nil, err
		}
		return &fileWriter{name, a.Token, func(ctx context.Context, e enclosing.Request) (uint64, error) {
			ctx, cancel := g.WithExplicitTimeout(ctx)
			defer cancel()
			return v.Send(ctx, e)
		}, v.Close, context.Background()}, nil
	}
	held, err := h.Find(name)
	if err != nil {
		return nil, err
	}
	ours := h.Session != 0 || held.Session != 0 && os.Getenv("DLM_LOCK") == name
	if !ours && held.Session != 0 && enclosing.RefuseSession(held.Session) == nil {
		// The script's session may hold this lock in addition to DLM_LOCK. An acquire would then wait
		// for the script itself.
		if ours, err = sessionHolds(ctx, g, f, &held); err != nil {
			return nil, err
		}
	}
	if ours {
		return scriptWriter(ctx, g, held)
	}
	opts, err := f.Options(cmd, acquiring.Owner{Program: cmd.CommandPath(), Pid: os.Getpid()})
	if err != nil {
		return nil, err
	}
	c, s, err := acquiring.OpenSession(ctx, g, f)
	if err != nil {
		return nil, err
	}
	l, err := acquiring.WaitForLock(ctx, g, c, s, name, f, opts)
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	send := func(ctx context.Context, e enclosing.Request) (uint64, error) {
		return writeFile(ctx, g, s, name, l.Token(), e)
	}
	release := func() { acquiring.Release(l, acquiring.ReleaseTimeout); _ = c.Close() }
	return &fileWriter{name, l.Token(), send, release, l.Context()}, nil
}

// sessionHolds reports whether the session of h has the lock now, and fills in the token.
func sessionHolds(ctx context.Context, g *cli.Globals, f *acquiring.Flags, h *scripthold.Hold) (ours bool, err error) {
	c, err := g.Dial()
	if err != nil {
		return false, err
	}
	defer func() { _ = c.Close() }()
	ctx, cancelWait := f.WithWaitDeadline(ctx)
	defer cancelWait()
	ctx, cancel := g.WithTimeout(ctx)
	defer cancel()
	info, err := c.GetLock(ctx, h.Lock)
	for _, holder := range info.GetHolders() {
		if holder.GetSession() == h.Session {
			ours, h.Token = true, holder.GetToken()
		}
	}
	return ours, err
}

// scriptWriter returns a writer that uses a hold from `dlm acquire`. The server validates the token at
// each write.
func scriptWriter(ctx context.Context, g *cli.Globals, h scripthold.Hold) (*fileWriter, error) {
	if err := enclosing.RefuseSession(h.Session); err != nil {
		return nil, err
	}
	if h.Token == 0 {
		attached, err := scripthold.Attach(ctx, g, h.Session)
		if err != nil {
			return nil, err
		}
		defer attached.Detach()
		if h.FindIn(attached.Session) == nil {
			return nil, h.LossError(ctx, g, attached.Session)
		}
	}
	// Attach separately for each write: the input may be slow, and the script must be able to renew
	// meanwhile.
	send := func(ctx context.Context, e enclosing.Request) (uint64, error) {
		attached, err := scripthold.Attach(ctx, g, h.Session)
		if err != nil {
			return 0, unsentError{err}
		}
		defer attached.Detach()
		offset, err := writeFile(ctx, g, attached.Session, h.Lock, h.Token, e)
		if now := h.ReplacedError(attached.Session, err); now != nil {
			return 0, now
		}
		return offset, h.AdviseRelease(err)
	}
	return &fileWriter{h.Lock, h.Token, send, func() {}, context.Background()}, nil
}

// writeFile sends an append or a delete under one of the session's holds.
func writeFile(
	ctx context.Context, g *cli.Globals, s *client.Session, lock string, token uint64, e enclosing.Request,
) (offset uint64, err error) {
	ctx, cancel := g.WithExplicitTimeout(ctx)
	defer cancel()
	what := fmt.Sprintf("append to %q under %q (token %d)", e.File, lock, token)
	data := slices.Clone(e.Data) // the library may resend it after the caller has reused its buffer
	op := &dlmv1.Append{File: e.File, Lock: lock, Token: token, Data: data}
	r := &dlmv1.Request{Op: &dlmv1.Request_Append{Append: op}}
	if e.Op == "delete" {
		what = fmt.Sprintf("remove %q under %q (token %d)", e.File, lock, token)
		r.Op = &dlmv1.Request_Delete{Delete: &dlmv1.Delete{File: e.File, Lock: lock, Token: token}}
	}
	a, err := s.Request(ctx, what, r)
	return a.GetOffset(), err
}

const writerHelp = `dlm acquires the lock for the operation and releases it afterwards. If the lock is already held
by an enclosing 'dlm lock', by 'dlm acquire --export' or by the session in --session, dlm uses that
hold. If that hold was lost, nothing is changed and the exit code is 70.`

func NewRm(g *cli.Globals) *cobra.Command {
	f, h := &acquiring.Flags{}, &scripthold.Flags{}
	cmd := &cobra.Command{
		Use:   "rm FILE",
		Short: "Delete a stored file",
		Long: `Deletes FILE under the lock that it is bound to, which 'dlm files' shows.

` + writerHelp,
		Example:           `  dlm rm journal.log --wait 5s`,
		Args:              cmdline.OneName("rm", "file"),
		ValidArgsFunction: complete.Files(g),
		RunE: func(cmd *cobra.Command, args []string) error {
			name, err := lockOfFile(g, f, args[0])
			if err != nil {
				return err
			}
			ctx, stop := exit.UntilSignal()
			defer stop()
			writer, err := openWriter(ctx, g, cmd, name, f, h)
			if err != nil {
				return err
			}
			defer writer.close()
			_, err = writer.send(ctx, enclosing.Request{Op: "delete", File: args[0]})
			if err == nil {
				g.Notef("deleted %s, which was bound to the lock %s", human.Printable(args[0]), human.Printable(name))
			}
			return err
		},
	}
	f.Add(g, cmd, false)
	h.Add(cmd)
	return cmd
}

// lockOfFile returns the lock that a file is bound to. It reads beyond the file's end, so it also works
// if the data is corrupt or waits for disk space.
func lockOfFile(g *cli.Globals, f *acquiring.Flags, file string) (lock string, err error) {
	err = g.WithClient(func(ctx context.Context, c *client.Client) error {
		ctx, cancelWait := f.WithWaitDeadline(ctx)
		defer cancelWait()
		ctx, cancel := g.WithTimeout(ctx)
		defer cancel()
		a, err := c.Query(ctx, fmt.Sprintf("look up %q", file),
			&dlmv1.Read{Op: &dlmv1.Read_ReadFile{ReadFile: &dlmv1.ReadFile{File: file, Offset: math.MaxUint64}}})
		if err == nil {
			lock = a.GetFiles()[0].GetLock()
		}
		return err
	})
	return lock, err
}
