package osfs

import (
	"sync"

	"dlm/wal/vfs"
)

// maxConcurrentSyncs limits SyncAll. On a journaling file system, concurrent syncs share one journal
// commit.
const maxConcurrentSyncs = 32

// SyncAll syncs the files concurrently.
func (f osFS) SyncAll(files []vfs.File) []error {
	errs := make([]error, len(files))
	var wg sync.WaitGroup
	for w := range min(maxConcurrentSyncs, len(files)) {
		wg.Go(func() {
			for i := w; i < len(files); i += maxConcurrentSyncs {
				errs[i] = files[i].Sync()
			}
		})
	}
	wg.Wait()
	return errs
}
