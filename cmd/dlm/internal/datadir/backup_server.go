package datadir

import (
	"context"
	"fmt"
	"io"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/exit"
	"dlm/cmd/dlm/internal/explain"
)

// confirmTimeout also applies if --connect-timeout is unlimited, because the backup is already done.
const confirmTimeout = time.Minute

// serverBackup is a backup of a running cluster.
type serverBackup struct {
	g       *cli.Globals
	toFile  bool                 // if so, it counts only after confirm
	receipt client.BackupReceipt // of the latest attempt
}

// stream copies a backup to w. --connect-timeout bounds the wait for the first bytes.
func (b *serverBackup) stream(ctx context.Context, w *headWriter) error {
	c, err := b.g.Dial()
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	err = b.request(ctx, c, w)
	if err == nil || len(w.head) > 0 || exit.CodeOf(err) != exit.Failed {
		return err
	}
	// The server may be unable to check the permission for now, and that refusal has no type. As an
	// ordinary call, the same check waits for the server, and fails as in any other command.
	bounded, cancel := b.g.WithTimeout(ctx)
	defer cancel()
	if _, err := c.TestRight(bounded, "", "operate", ""); err != nil {
		return err
	}
	return b.request(ctx, c, w)
}

func (b *serverBackup) request(ctx context.Context, c *client.Client, w io.Writer) (err error) {
	if !b.toFile {
		return c.Backup(ctx, w, b.g.Connect)
	}
	b.receipt, err = c.BackupWithReceipt(ctx, w, b.g.Connect)
	return err
}

// confirm tells the server that the backup is stored and verified. A failure is only a warning.
func (b *serverBackup) confirm() {
	err := b.g.Call(func(ctx context.Context, c *client.Client) error {
		ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
		defer cancel()
		return c.ConfirmBackup(ctx, b.receipt)
	})
	if err != nil {
		printWarning(fmt.Errorf("the backup is stored and verified, but the servers' metric may not count it: %s",
			explain.Text(err)))
	}
}
