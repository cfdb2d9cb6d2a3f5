package acquiring

import (
	"context"
	"errors"
	"fmt"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli/giveup"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/explain"
)

// ReleaseTimeout bounds the release when dlm exits. After it, the lock is left to expire with its TTL.
const ReleaseTimeout = 3 * time.Second

// Release closes the lock's session, which releases the lock and acknowledges any revocation. A
// failure is only a warning, so that it does not hide the command's exit code.
func Release(l *client.Lock, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), giveup.OnServer(timeout))
	defer cancel()
	if err := l.Session().Close(ctx); err != nil && !errors.Is(err, client.ErrLost) {
		fmt.Fprintf(stdio.Stderr, "dlm: cannot release the lock; it will expire with its TTL: %s\n", explain.Text(err))
	}
}
