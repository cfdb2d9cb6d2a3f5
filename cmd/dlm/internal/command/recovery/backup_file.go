package recovery

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/internal/human"
	"dlm/grpcserver/offline"
	"dlm/internal/wholefile"
)

// backupTo has write fill a temporary file, and renames that file to name once it is complete, synced
// and verified. It replaces an existing file only with force.
func backupTo(name string, force bool, write func(io.Writer) error) (v BackupView, err error) {
	exists := fmt.Errorf("%s already exists; choose another name, or use --force to replace it", human.Printable(name))
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		return v, fmt.Errorf("%s is a directory; specify a file, such as %s, or use --keep",
			human.Printable(name), human.Printable(filepath.Join(name, "dlm.backup")))
	}
	if _, err := os.Lstat(name); err == nil && !force {
		return v, exists
	}
	if _, err := os.Stat(filepath.Dir(name)); errors.Is(err, fs.ErrNotExist) {
		return v, missingDirectory(filepath.Dir(name))
	}
	f, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+".*.tmp")
	if err != nil {
		return v, err
	}
	defer func() {
		_ = f.Close()
		if e := os.Remove(f.Name()); e != nil && !errors.Is(e, fs.ErrNotExist) {
			err = errors.Join(err, e)
		}
	}()
	if err := write(f); err != nil {
		return v, err
	}
	if v, err = finishAndVerify(f, filepath.Dir(name)); err != nil {
		return v, err
	}
	v.Backup = name
	if err = publish(f.Name(), name, force); errors.Is(err, fs.ErrExist) && !force {
		err = exists
	}
	return v, err
}

func missingDirectory(dir string) error {
	return fmt.Errorf("directory %s does not exist; create it first", human.Printable(dir))
}

// finishAndVerify syncs, closes and verifies a temporary file. dir is the directory that the user named.
func finishAndVerify(f *os.File, dir string) (BackupView, error) {
	if err := wholefile.Finish(f); err != nil {
		return BackupView{}, err
	}
	v, err := verifyWritten(f.Name())
	if err != nil {
		return v, fmt.Errorf("the backup written to %s failed verification: %w", dir, err)
	}
	return v, nil
}

func publish(temp, name string, replace bool) error {
	err := wholefile.Publish(temp, name, replace)
	if errors.Is(err, errors.ErrUnsupported) {
		return fmt.Errorf("%w\nThis file system cannot rename files. Use 'dlm backup - > FILE', "+
			"and verify it with 'dlm restore FILE --check'", err)
	}
	return err
}

// verifyWritten verifies the backup in a file. It opens the file anew, because some network shares
// cannot read a file that is open for writing.
func verifyWritten(temp string) (BackupView, error) {
	f, err := os.Open(temp)
	if err != nil {
		return BackupView{}, err
	}
	defer func() { _ = f.Close() }()
	in := &countingReader{r: f}
	h, err := offline.CheckBackup(bufio.NewReaderSize(in, 1<<20))
	if offline.IsNewerBackup(err) {
		return verifyNewer(f)
	}
	return newBackupView(temp, in.n, h), err
}

// verifyNewer verifies a backup in a format that this dlm does not know. Scheduled backups thus continue
// if the servers are upgraded before dlm.
func verifyNewer(f *os.File) (BackupView, error) {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return BackupView{}, err
	}
	in := &countingReader{r: f}
	h, err := offline.CheckBackupChecksums(bufio.NewReaderSize(in, 1<<20))
	if err == nil {
		fmt.Fprintln(stdio.Stderr, "dlm: warning: the backup has a newer format. Its checksums are right, but this dlm "+
			"can verify no more, and cannot restore it. Upgrade dlm to the servers' version.")
	}
	return newBackupView(f.Name(), in.n, h), err
}
