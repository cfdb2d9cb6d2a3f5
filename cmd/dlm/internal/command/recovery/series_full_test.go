package recovery

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// addWithSpaceFor takes a backup on a volume that holds that many of them.
func (s *seriesFixture) addWithSpaceFor(capacity int, keep uint64) (v BackupView, attempts int, err error) {
	s.warn = func(error) {}
	v, err = s.add(keep, func(w io.Writer) error {
		attempts++
		whole := encodeBackup(ourCluster, 100)
		if files, _ := s.files(); len(files) >= capacity {
			return sendBytes(whole[:150], syscall.ENOSPC)(w)
		}
		return sendBytes(whole, nil)(w)
	})
	return v, attempts, err
}

func (s *seriesFixture) takeAt(indexes ...uint64) (paths []string) {
	for _, index := range indexes {
		paths = append(paths, s.take(ourCluster, index, 99))
	}
	return paths
}

func TestLowerKeepFreesAFullVolume(t *testing.T) {
	s := newSeriesFixture(t)
	old := s.takeAt(1, 2, 3, 4)
	_, attempts, err := s.addWithSpaceFor(4, 4)
	if attempts != 1 || err == nil || !strings.Contains(err.Error(), "Enlarge the volume") {
		t.Errorf("without a surplus: %d attempts, %v", attempts, err)
	}
	s.hasOnly(old...)

	v, _, err := s.addWithSpaceFor(4, 2)
	s.check(err)
	s.hasOnly(old[3], v.Backup)
	if !slices.Equal(v.Removed, old[:3]) {
		t.Errorf("reported as removed: %q, want %q", v.Removed, old[:3])
	}
}

func TestAdviceOnAFullVolumeFitsItsFiles(t *testing.T) {
	for _, c := range []struct {
		own, others int
		keep        uint64
		says, omits string
	}{
		{3, 0, 5, "set --keep below 3", "other clusters"},
		{1, 0, 1, "one backup more than --keep", "below"},
		{1, 0, 5, "Enlarge the volume", "below"},
		{0, 2, 5, "2 backups of other clusters", "below"},
	} {
		s := newSeriesFixture(t)
		s.takeAt([]uint64{1, 2, 3}[:c.own]...)
		for range c.others {
			s.take(otherCluster, 1, 99)
		}
		_, _, err := s.addWithSpaceFor(0, c.keep)
		if err == nil || !strings.Contains(err.Error(), c.says) || strings.Contains(err.Error(), c.omits) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestVolumeThatStaysFull(t *testing.T) {
	s := newSeriesFixture(t)
	stays := []string{
		s.put("dlm-000001-20200101T000000Z-01000000.backup", []byte("no backup")),
		s.take(otherCluster, 1, 1),
	}
	s.warn = func(error) {}
	old := s.takeAt(1, 9, 2, 3, 4) // the second has later writes than the newest
	stays = append(stays, old[1], old[3], old[4], s.take(similarCluster, 1, 1))
	if _, attempts, err := s.addWithSpaceFor(0, 2); attempts != 2 || !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("%d attempts, %v", attempts, err)
	}
	s.hasOnly(stays...)
}

func TestFullVolumeWithACorruptBackup(t *testing.T) {
	for _, size := range []int64{0, 10, 150} {
		for corrupt := 2; corrupt < 4; corrupt++ {
			s := newSeriesFixture(t)
			old := s.takeAt(1, 2, 3, 4)
			s.check(os.Truncate(old[corrupt], size))
			_, attempts, err := s.addWithSpaceFor(4, 2)
			if attempts != 1 || err == nil || !strings.Contains(err.Error(), old[corrupt]) {
				t.Errorf("backup %d cut to %d bytes: %d attempts, %v", corrupt, size, attempts, err)
			}
			s.hasOnly(old...)
		}
	}
}

func TestSignalEndsTheVerification(t *testing.T) {
	s := newSeriesFixture(t)
	old := s.takeAt(1, 2)
	stopped := make(chan struct{})
	close(stopped)
	s.stopped = stopped
	if _, _, err := s.addWithSpaceFor(2, 1); err == nil {
		t.Error("the backup went on")
	}
	s.hasOnly(old...)
}

func TestFullVolumeKeepsTheTargetOfALink(t *testing.T) {
	s := newSeriesFixture(t)
	old := s.takeAt(0, 0)
	s.check(errors.Join(os.Remove(old[1]), os.Symlink(old[0], old[1])))
	if _, _, err := s.addWithSpaceFor(2, 1); err == nil {
		t.Error("the link counted as a backup")
	}
	s.hasOnly(old...)
}
