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
