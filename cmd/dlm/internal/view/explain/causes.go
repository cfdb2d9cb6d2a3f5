package explain

import (
	"errors"
	"fmt"
)

// ErrDiskFull cancels a request that the server rejects for lack of disk space.
var ErrDiskFull = errors.New("the disk is full")

// InterruptedBackup is the error for a backup that broke off although the cluster still serves.
type InterruptedBackup struct {
	LeaderChanged bool
	Bytes         int64
}

func (e *InterruptedBackup) Error() string {
	cause := "the connection to the leader broke"
	if e.LeaderChanged {
		cause = "the leader has changed or restarted"
	}
	return fmt.Sprintf("the backup was interrupted after %d bytes, because %s", e.Bytes, cause)
}
