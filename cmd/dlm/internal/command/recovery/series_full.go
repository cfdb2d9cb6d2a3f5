package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
	"dlm/grpcserver/offline"
	"dlm/wal/osfs"
)

// createFreeingSpace writes a new backup into the series. If the volume is full, it removes all but the
// cluster's newest keep backups, and tries once more.
func (s series) createFreeingSpace(keep uint64, write func(io.Writer) error) (seriesFile, BackupView, error) {
	var first headWriter
	file, v, err := s.create(func(w io.Writer) error {
		first.w = w
		return write(&first)
	})
	header, headerErr := parseAnyHeader(first.head)
	if !osfs.IsOutOfSpace(err) || headerErr != nil { // nothing reaches the volume before the header
		return file, v, err
	}
	surplus, checkErr := s.surplus(header, keep)
	if checkErr != nil {
		// checkErr is not wrapped, because the full volume must decide the exit code.
		return file, v, fmt.Errorf("%w\nNo backup was removed: %v", err, checkErr)
	}
	removed, removeErr := removeBackups(surplus)
	if len(removed) == 0 {
		return file, v, fmt.Errorf("%w\nNo backup was removed. %s", errors.Join(err, removeErr), s.adviceOnFullVolume(header, keep))
	}
	s.warn(fmt.Errorf("%s is full; removed %s beyond the newest %d",
		human.Printable(s.dir), output.Count(len(removed), "backup"), keep))
	file, v, err = s.create(write)
	v.Removed = removed
	if osfs.IsOutOfSpace(err) {
		err = fmt.Errorf("%w\n%s", err, s.adviceOnFullVolume(header, keep))
	}
	return file, v, err
}

// adviceOnFullVolume names only the remedies that would free space.
func (s series) adviceOnFullVolume(cluster offline.BackupHeader, keep uint64) string {
	files, _ := s.files()
	own, _ := s.ofCluster(cluster)
	advice := "Enlarge the volume"
	if kept := min(keep, uint64(len(own))); kept > 1 {
		advice += fmt.Sprintf(", or set --keep below %d", kept)
	}
	if others := len(files) - len(own); others > 0 {
		return advice + fmt.Sprintf(". It also has %s of other clusters, which --keep never removes: "+
			"list them with '%s', and delete those that you no longer need",
			output.Count(others, "backup"), human.Inert(cli.CommandLine("backup", "--list", "--", s.dir)))
	}
	return advice + ". It needs space for one backup more than --keep"
}

// surplus returns the cluster's backups that may be removed because newer ones supersede them. keep is
// the number of newest backups that stay. If there are older ones, surplus first verifies those that
// stay.
func (s series) surplus(cluster offline.BackupHeader, keep uint64) ([]BackupView, error) {
	all, err := s.ofCluster(cluster)
	older := allButLast(all, keep)
	if len(older) == 0 {
		return nil, err
	}
	var index uint64
	for _, kept := range all[len(older):] {
		if err := s.verify(kept.Backup); err != nil {
			return nil, fmt.Errorf("%s, which --keep would keep, failed verification: %w", human.Printable(kept.Backup), err)
		}
		index = max(index, kept.Index)
	}
	return slices.DeleteFunc(older, func(old BackupView) bool { return old.ClusterID == "" || old.Index > index }), nil
}

// ofCluster returns a cluster's backups, oldest first. It includes a file whose name fits and whose
// header is unreadable, because that may be a corrupt backup of this cluster. Such a file has no
// ClusterID.
func (s series) ofCluster(cluster offline.BackupHeader) ([]BackupView, error) {
	files, err := s.files()
	var views []BackupView
	for _, f := range files {
		if f.cluster != clusterTag(cluster) {
			continue
		}
		switch v, err := f.describe(); {
		case err != nil:
			views = append(views, BackupView{Backup: f.path})
		case v.ClusterID == fmt.Sprintf("%x", cluster.ClusterID):
			views = append(views, v)
		}
	}
	return views, err
}

func (s series) verify(path string) error {
	// This refuses a link, whose target might be among the removed files.
	if _, err := (seriesFile{path: path}).describe(); err != nil {
		return err
	}
	_, err := verifyWritten(path)
	select {
	case <-s.stopped:
		return context.Canceled
	default:
		return err
	}
}
