package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/grpcserver/offline"
)

// backupAttempts lets a backup to a file outlast a rolling restart of five voters.
const backupAttempts = 6

// takeOnce makes one attempt to copy a backup to w. If the transfer is interrupted, it finds out whether
// the leader has changed. A leader that steps down just closes its connections, so only the next
// leader's term reveals the change.
func (b *serverBackup) takeOnce(ctx context.Context, w io.Writer) error {
	out := &headWriter{w: w}
	err := b.stream(ctx, out)
	header, headerErr := offline.ParseBackupHeader(out.head)
	if !errors.Is(err, client.ErrUnavailable) || headerErr != nil || ctx.Err() != nil {
		return err
	}
	return b.g.Call(func(ctx context.Context, c *client.Client) error {
		status, err := c.Status(ctx)
		if err != nil && !exit.IsDenied(err) {
			return fmt.Errorf("the backup was interrupted: %w", err)
		}
		interrupted := &explain.InterruptedBackup{LeaderChanged: status.GetTerm() > header.Term, Bytes: out.bytes}
		return &exit.Error{Code: exit.Unreachable, Err: interrupted}
	})
}

// BackupToFile stores the backup that write produces in the named file, and verifies it. It starts over
// after an interruption, up to backupAttempts times in all.
func BackupToFile(name string, force bool, write func(io.Writer) error) (BackupView, error) {
	return retryInterrupted(func() (BackupView, error) { return backupTo(name, force, write) })
}

func retryInterrupted(take func() (BackupView, error)) (BackupView, error) {
	for attempt := 1; ; attempt++ {
		v, err := take()
		if !errors.As(err, new(*explain.InterruptedBackup)) || attempt == backupAttempts {
			return v, err
		}
		fmt.Fprintf(stdio.Stderr, "dlm: %v; starting over\n", err)
	}
}

// headWriter counts the bytes of a backup, and keeps its header.
type headWriter struct {
	w     io.Writer
	head  []byte
	bytes int64
}

func (h *headWriter) Write(b []byte) (int, error) {
	h.head = append(h.head, b[:min(len(b), offline.BackupHeaderSize-len(h.head))]...)
	n, err := h.w.Write(b)
	h.bytes += int64(n)
	return n, err
}
