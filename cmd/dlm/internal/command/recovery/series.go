package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"dlm/cmd/internal/human"
	"dlm/grpcserver/offline"
	"dlm/internal/lazy"
)

// series is a directory of backups that dlm names itself:
//
//	dlm-000042-20270101T031700Z-5f0c21ab.backup
//	    number UTC time         start of the cluster ID
//
// The number orders the backups. The time is only for people, because a clock can go back.
type series struct {
	dir     string
	now     func() time.Time
	warn    func(error)
	stopped <-chan struct{} // closed at a termination signal
}

var seriesName = lazy.Regexp(`^dlm-(\d{6,18})-\d{8}T\d{6}Z-([0-9a-f]{8})\.backup$`)

func clusterTag(h offline.BackupHeader) string { return fmt.Sprintf("%x", h.ClusterID[:4]) }

// seriesFile is a directory entry whose name matches seriesName.
type seriesFile struct {
	path    string
	number  uint64
	cluster string
}

// compare is a total order, although overlapping runs may choose the same number.
func (f seriesFile) compare(other seriesFile) int {
	return cmp.Or(cmp.Compare(f.number, other.number), cmp.Compare(f.path, other.path))
}

// describe summarizes the backup from its header, without verifying the rest.
func (f seriesFile) describe() (BackupView, error) {
	info, err := os.Lstat(f.path)
	if err != nil {
		return BackupView{}, err
	}
	if !info.Mode().IsRegular() {
		return BackupView{}, errors.New("not a regular file")
	}
	in, err := os.Open(f.path)
	if err != nil {
		return BackupView{}, err
	}
	defer func() { _ = in.Close() }()
	head, err := io.ReadAll(io.LimitReader(in, offline.BackupHeaderSize))
	if err != nil {
		return BackupView{}, err
	}
	h, err := parseAnyHeader(head)
	return newBackupView(f.path, info.Size(), h), err
}

// parseAnyHeader parses a backup's header. It also accepts a format that is newer than this dlm.
func parseAnyHeader(head []byte) (offline.BackupHeader, error) {
	h, err := offline.ParseBackupHeader(head)
	if offline.IsNewerBackup(err) {
		return h, nil
	}
	return h, err
}

// files returns the files of all clusters, oldest first.
func (s series) files() ([]seriesFile, error) {
	entries, err := os.ReadDir(s.dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, missingDirectory(s.dir)
	case errors.Is(err, syscall.ENOTDIR):
		return nil, fmt.Errorf("%s is not a directory, which --keep and --list need", human.Printable(s.dir))
	case err != nil:
		return nil, err
	}
	var files []seriesFile
	for _, entry := range entries {
		if match := seriesName().FindStringSubmatch(entry.Name()); match != nil {
			number, _ := strconv.ParseUint(match[1], 10, 64) // 18 digits always fit
			files = append(files, seriesFile{filepath.Join(s.dir, entry.Name()), number, match[2]})
		}
	}
	slices.SortFunc(files, seriesFile.compare)
	return files, nil
}

// describeAll skips each file that is not a readable backup, with a warning.
func (s series) describeAll(files []seriesFile) []BackupView {
	views := []BackupView{}
	for _, f := range files {
		v, err := f.describe()
		if err == nil {
			views = append(views, v)
		} else if !errors.Is(err, fs.ErrNotExist) { // another run may have removed it
			s.warn(fmt.Errorf("ignoring %s: %w", human.Printable(f.path), err))
		}
	}
	return views
}

// errCannotPrune is the only error of add after which the new backup exists.
var errCannotPrune = errors.New("cannot remove older backups")

// add writes and verifies a backup, and then removes all but the newest keep backups of the same
// cluster.
func (s series) add(keep uint64, write func(io.Writer) error) (BackupView, error) {
	if _, err := s.files(); err != nil { // before the server does any work
		return BackupView{}, err
	}
	file, v, err := s.createFreeingSpace(keep, write)
	if err != nil {
		return v, err
	}
	v.Backup = file.path
	removed, err := s.prune(file, v, keep)
	v.Removed = append(v.Removed, removed...)
	if err != nil {
		return v, fmt.Errorf("wrote and verified %s, but %w: %w", human.Printable(v.Backup), errCannotPrune, err)
	}
	return v, nil
}

func (s series) create(write func(io.Writer) error) (seriesFile, BackupView, error) {
	partial := &partialBackup{parent: s.dir, warn: s.warn}
	defer partial.discard()
	if err := write(partial); err != nil {
		return seriesFile{}, BackupView{}, err
	}
	if partial.file == nil {
		return seriesFile{}, BackupView{}, errors.New("the backup ended within its header")
	}
	v, err := finishAndVerify(partial.file, s.dir)
	if err != nil {
		return seriesFile{}, v, err
	}
	file, err := s.publishNext(partial.file.Name(), partial.cluster)
	return file, v, err
}

// publishNext renames the file temp into the series, with a number above those of all other backups.
func (s series) publishNext(temp, cluster string) (seriesFile, error) {
	files, err := s.files()
	if err != nil {
		return seriesFile{}, err
	}
	next := seriesFile{cluster: cluster}
	if len(files) > 0 {
		next.number = files[len(files)-1].number
	}
	stamp := s.now().UTC().Format("20060102T150405Z")
	for {
		next.number++
		next.path = filepath.Join(s.dir, fmt.Sprintf("dlm-%06d-%s-%s.backup", next.number, stamp, cluster))
		if err := publish(temp, next.path, false); !errors.Is(err, fs.ErrExist) {
			return next, err
		}
	}
}

// prune removes the backups that the added one supersedes, except for the newest keep-1 of them. It
// looks only at files that sort before the added one, so two overlapping runs cannot each remove the
// other's backup.
func (s series) prune(added seriesFile, v BackupView, keep uint64) (removed []string, err error) {
	files, err := s.files()
	if err != nil {
		return nil, err
	}
	earlier := slices.DeleteFunc(files, func(f seriesFile) bool {
		return f.cluster != added.cluster || f.compare(added) >= 0
	})
	// The new backup may come from a slow run or a lagging member, so spare any backup with later
	// writes.
	superseded := slices.DeleteFunc(s.describeAll(earlier), func(old BackupView) bool {
		return old.ClusterID != v.ClusterID || old.Index > v.Index
	})
	return removeBackups(allButLast(superseded, keep-1))
}

func allButLast(backups []BackupView, n uint64) []BackupView {
	count := uint64(len(backups))
	return backups[:count-min(count, n)]
}

func removeBackups(backups []BackupView) (removed []string, err error) {
	for _, v := range backups {
		if e := os.Remove(v.Backup); e == nil {
			removed = append(removed, v.Backup)
		} else if !errors.Is(e, fs.ErrNotExist) {
			err = errors.Join(err, e)
		}
	}
	return removed, err
}
