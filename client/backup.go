package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
)

// Backup writes a consistent backup to w while the server keeps serving. The backup contains the
// state and the contents of all files at one log index. It is complete only if Backup returns nil.
// patience is how long to wait for the first byte; 0 means no limit.
//
// Backup returns [ErrUnavailable] if no server responds, [ErrDamaged] with the file and offset if
// stored data is corrupt, or an error from w or ctx. It also fails while another backup is running.
func (c *Client) Backup(ctx context.Context, w io.Writer, patience time.Duration) error {
	return c.backup(ctx, BackupReceipt{}, w, patience)
}

// A BackupReceipt identifies a backup for [Client.ConfirmBackup].
type BackupReceipt struct {
	key uint64
}

// BackupWithReceipt is like [Client.Backup], but the server's metric for the last backup advances only
// after [Client.ConfirmBackup]. So a backup that the caller fails to store does not silence the alert.
func (c *Client) BackupWithReceipt(ctx context.Context, w io.Writer, patience time.Duration) (BackupReceipt, error) {
	receipt := BackupReceipt{key: rand.Uint64() | 1} // never 0
	if err := c.backup(ctx, receipt, w, patience); err != nil {
		return BackupReceipt{}, err
	}
	return receipt, nil
}

// ConfirmBackup reports that a backup is stored and verified. The receipt may be another Client's.
// It retries until ctx ends. No error affects the backup itself.
//
// It returns [ErrNotFound] if the leader has changed or restarted since it sent the backup.
func (c *Client) ConfirmBackup(ctx context.Context, receipt BackupReceipt) error {
	return c.administer(ctx, "confirm backup", func(cc *grpc.ClientConn) error {
		stream, err := dlmv1grpc.NewAdminClient(cc).Backup(ctx, &dlmv1.BackupRequest{ConfirmationKey: receipt.key, Confirm: true})
		if err != nil {
			return statusError(err)
		}
		switch _, err := stream.Recv(); {
		case err == nil: // closing the connection ends this unwanted backup
			return fmt.Errorf("%w: the server sends a backup instead", ErrUnsupported)
		case errors.Is(err, io.EOF):
			return nil
		case status.Code(err) == codes.ResourceExhausted: // the server cannot check the permission for now
			return errIncomplete
		default:
			return statusError(err)
		}
	})
}

func (c *Client) backup(ctx context.Context, r BackupReceipt, w io.Writer, patience time.Duration) error {
	if err := checkDuration("patience", patience); err != nil {
		return err
	}
	n, ok := c.net.(*network)
	if !ok {
		return fmt.Errorf("client: backup: %w", ErrUnsupported)
	}
	var err error
	for attempt := range max(len(n.listed), backupTries) {
		var began bool
		if began, err = backupFrom(ctx, n, attempt, r, w, patience); err == nil {
			return nil
		}
		if began || !errors.Is(err, ErrUnavailable) || errors.Is(err, errBackupTimeout) || ctx.Err() != nil {
			break
		}
	}
	return fmt.Errorf("client: backup: %w", err)
}

// backupTries is the minimum number of attempts, because one name can resolve to several servers.
const backupTries = 3

var errBackupTimeout = fmt.Errorf("%w: the server did not answer in time", ErrUnavailable)

// backupFrom makes one attempt at a backup, and reports whether it began to write to w.
func backupFrom(ctx context.Context, n *network, attempt int, r BackupReceipt, w io.Writer, patience time.Duration) (bool, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	first := func() {}
	if patience > 0 {
		timer := time.AfterFunc(patience, func() { cancel(errBackupTimeout) })
		defer timer.Stop()
		first = func() { timer.Stop() }
	}
	cc, err := n.connect(ctx, attempt)
	if err != nil {
		return false, fmt.Errorf("%w (%w: %w)", context.Cause(ctx), ErrUnavailable, err)
	}
	defer cc.Close()
	began, err := copyBackup(ctx, cc, r, w, first)
	return began, n.atServer(cc, err)
}

// copyBackup streams a backup to w. It calls the function first whenever data arrives, before writing
// it.
func copyBackup(ctx context.Context, cc *grpc.ClientConn, r BackupReceipt, w io.Writer, first func()) (began bool, err error) {
	stream, err := dlmv1grpc.NewAdminClient(cc).Backup(ctx, &dlmv1.BackupRequest{ConfirmationKey: r.key})
	for err == nil {
		var p *dlmv1.BackupPart
		if p, err = stream.Recv(); err != nil {
			break
		}
		first()
		began = true
		if _, err := w.Write(p.GetData()); err != nil {
			return began, err
		}
	}
	switch cause := context.Cause(ctx); {
	case errors.Is(err, io.EOF):
		return began, nil
	case cause != nil:
		return began, cause
	}
	return began, statusError(err)
}
