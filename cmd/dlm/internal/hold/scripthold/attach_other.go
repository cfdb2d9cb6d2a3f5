//go:build !linux

package scripthold

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"dlm/wal/osfs"
)

// takeTurn waits until no other command of this user is attached to the session, because they would
// fence each other. The turn is a file lock, which ends with its process. Lock files cannot be
// removed safely, so all sessions share 256 of them.
func takeTurn(ctx context.Context, server string, session uint64) (done func()) {
	ctx, cancel := context.WithTimeout(ctx, maxTurnWait)
	defer cancel()
	cache, err := os.UserCacheDir()
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d", server, session))
	dir := filepath.Join(cache, "dlm", "turns", fmt.Sprintf("%02x", sum[0]))
	if err != nil || os.MkdirAll(dir, 0o700) != nil {
		return func() {}
	}
	for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
		unlock, err := osfs.Lock(dir)
		if err == nil {
			return func() { _ = unlock() }
		}
		if !errors.Is(err, osfs.ErrLocked) {
			break
		}
	}
	return func() {}
}
