package recovery

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/view/explain"
)

// confirmTimeout bounds confirm if --connect-timeout is unlimited. The backup is already stored by then,
// so dlm must not hang.
const confirmTimeout = time.Minute

// serverBackup is a backup of a running cluster.
type serverBackup struct {
	g       *cli.Globals
	client  *client.Client       // dialed once, because a piped access token can be read only once
	toFile  bool                 // if so, the server records the backup only after confirm
	receipt client.BackupReceipt // of the latest attempt
}

// stream copies a backup to w. --connect-timeout bounds the wait for the first bytes.
func (b *serverBackup) stream(ctx context.Context, w *headWriter) error {
	if b.client == nil {
		c, err := b.g.Dial()
		if err != nil {
			return err
		}
		b.client = c
	}
	err := b.request(ctx, w)
	if err == nil || len(w.head) > 0 || exit.CodeOf(err) != exit.Failed {
		return err
	}
	// The server may have been temporarily unable to check the caller's permission, and that error
	// cannot be told from others. So check the permission with an ordinary call, which retries until the
	// server can answer and fails with the usual errors. Then request the backup again.
	bounded, cancel := b.g.WithTimeout(ctx)
	defer cancel()
	if _, err := b.client.TestRight(bounded, "", "operate", ""); err != nil {
		return err
	}
	return b.request(ctx, w)
}

func (b *serverBackup) request(ctx context.Context, w io.Writer) (err error) {
	if !b.toFile {
		return b.client.Backup(ctx, w, b.g.Connect)
	}
	b.receipt, err = b.client.BackupWithReceipt(ctx, w, b.g.Connect)
	return err
}

// confirm tells the server that the backup is stored and verified. A failure is only a warning.
func (b *serverBackup) confirm(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(b.g.Connect, confirmTimeout))
	defer cancel()
	if err := b.client.ConfirmBackup(ctx, b.receipt); err != nil {
		printWarning(fmt.Errorf("the backup is stored and verified, but the servers' metric may not count it: %s",
			explain.Text(err)))
	}
}

func (b *serverBackup) close() {
	if b.client != nil {
		_ = b.client.Close()
	}
}
