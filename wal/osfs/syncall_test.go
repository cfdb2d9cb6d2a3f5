package osfs

import (
	"fmt"
	"path/filepath"
	"testing"

	"dlm/wal/vfs"
)

func TestSyncAllReportsEachResult(t *testing.T) {
	const n, closed = 100, 57
	fs := New()
	var files []vfs.File
	for i := range n {
		f, err := fs.Create(filepath.Join(t.TempDir(), fmt.Sprint(i)))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		files = append(files, f)
	}
	_ = files[closed].Close()
	errs := vfs.SyncAll(fs, files)
	if len(errs) != n {
		t.Fatalf("%d outcomes of %d files", len(errs), n)
	}
	for i, err := range errs {
		if (err != nil) != (i == closed) {
			t.Errorf("file %d: %v", i, err)
		}
	}
}

// failingFile has an error of its own, which only a call of Sync can put into the results.
type failingFile struct {
	vfs.File
	err error
}

func (f failingFile) Sync() error { return f.err }

func TestSyncAllOmitsNoFile(t *testing.T) {
	var files []vfs.File
	for len(files) <= 2*maxConcurrentSyncs {
		files = append(files, failingFile{err: fmt.Errorf("file %d", len(files))})
		results := vfs.SyncAll(New(), files)
		for i, f := range files {
			if results[i] != f.Sync() {
				t.Fatalf("of %d files, number %d was not synced: its result is %v", len(files), i, results[i])
			}
		}
	}
}
