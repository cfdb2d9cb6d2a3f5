package main

import (
	"fmt"
	"path/filepath"

	"dlm/replica/admission"
	"dlm/wal"
	"dlm/wal/osfs"
)

// checkPlace refuses to start with an unused data directory if its parent, or one of its usual
// subdirectories, holds a server's data. It creates nothing.
func checkPlace(dir string) error {
	disk := osfs.New()
	place := admission.Place{Path: dir, Used: wal.WasUsed(disk, dir)}
	for _, relative := range admission.Neighbors() {
		neighbor := filepath.Join(dir, relative)
		if found, _ := wal.Exists(disk, neighbor); found { // an unreadable directory is another user's
			place.Stores = append(place.Stores, neighbor)
		}
	}
	if err := admission.MayUse(place); err != nil {
		return fmt.Errorf("%w: %w", errUsage, err)
	}
	return nil
}
