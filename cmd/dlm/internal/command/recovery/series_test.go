package recovery

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"dlm/replica/backup"
)

// The first two IDs give the same file names.
var ourCluster, similarCluster, otherCluster = [16]byte{1}, [16]byte{1, 15: 1}, [16]byte{2}

// encodeBackup uses a future format of the state, which verifies with any header.
func encodeBackup(cluster [16]byte, index uint64) []byte {
	state := []byte("dlmcore\xf0 and a body of the future")
	state = binary.LittleEndian.AppendUint32(state, crc32.Checksum(state, crc32.MakeTable(crc32.Castagnoli)))
	var e backup.Encoder
	return slices.Concat(e.Begin(backup.Header{ClusterID: cluster, Index: index}, state), e.End())
}

// sendBytes splits the header across two writes, and ends with the given error.
func sendBytes(content []byte, end error) func(io.Writer) error {
	return func(w io.Writer) error {
		for part := range slices.Chunk(content, 100) {
			if _, err := w.Write(part); err != nil {
				return err
			}
		}
		return end
	}
}

type seriesFixture struct {
	series
	t *testing.T
}

func newSeriesFixture(t *testing.T) *seriesFixture {
	stoppedClock := func() time.Time { return time.Unix(1e9, 0) }
	return &seriesFixture{series{dir: t.TempDir(), now: stoppedClock, warn: func(err error) { t.Error(err) }}, t}
}

func (s *seriesFixture) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Error(err)
	}
}

func (s *seriesFixture) take(cluster [16]byte, index, keep uint64) string {
	s.t.Helper()
	v, err := s.add(keep, sendBytes(encodeBackup(cluster, index), nil))
	s.check(err)
	return v.Backup
}

func (s *seriesFixture) put(name string, content []byte) string {
	path := filepath.Join(s.dir, name)
	s.check(os.WriteFile(path, content, 0o600))
	return path
}

func (s *seriesFixture) hasOnly(want ...string) {
	s.t.Helper()
	got, _ := filepath.Glob(filepath.Join(s.dir, "*"))
	if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		s.t.Errorf("the directory has\n%q, want\n%q", got, want)
	}
}

func TestSeriesKeepsTheNewestWhileTheClockGoesBack(t *testing.T) {
	s := newSeriesFixture(t)
	taken := []string{s.put("dlm-999997-20990101T000000Z-01000000.backup", encodeBackup(ourCluster, 7))}
	for i := range int64(6) { // the number also gains a digit
		s.now = func() time.Time { return time.Unix(1e9-i, 0) }
		taken = append(taken, s.take(ourCluster, 7, 3))
		s.hasOnly(taken[max(0, len(taken)-3):]...)
	}
	s.hasOnly(s.take(ourCluster, 7, 1))
}

func TestSeriesRemovesOnlyItsOwn(t *testing.T) {
	s := newSeriesFixture(t)
	foreign := []string{
		s.take(otherCluster, 1, 1),
		s.take(similarCluster, 1, 1),
		s.put("manual.backup", encodeBackup(ourCluster, 1)),
		s.put("dlm-000001-20200101T000000Z-01000000.backup.kept", encodeBackup(ourCluster, 1)),
		s.put("dlm-000001-20200101T000000Z-01000000.backup", []byte("no backup")),
	}
	warnings := 0
	s.warn = func(error) { warnings++ }
	s.take(ourCluster, 2, 1)
	s.hasOnly(append(foreign, s.take(ourCluster, 3, 1))...)
	if warnings != 2 {
		t.Errorf("two runs warned %d times of the file that is no backup", warnings)
	}
}

func TestSeriesRemovesNothingAfterAFailure(t *testing.T) {
	s := newSeriesFixture(t)
	old := []string{s.take(ourCluster, 1, 2), s.take(ourCluster, 2, 2)}
	whole := encodeBackup(ourCluster, 3)
	for want, write := range map[string]func(io.Writer) error{
		"failed verification": sendBytes(whole[:len(whole)-1], nil),
		"within its header":   sendBytes(whole[:10], nil),
		"no server":           sendBytes(nil, errors.New("no server")),
		"read-only":           sendBytes(whole[:150], syscall.EROFS),
	} {
		if _, err := s.add(1, write); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		s.hasOnly(old...)
	}
}

func TestSeriesWithAnOvertakenRun(t *testing.T) {
	s := newSeriesFixture(t)
	var fast string
	slow, err := s.add(1, func(w io.Writer) error {
		_, err := w.Write(encodeBackup(ourCluster, 1))
		fast = s.take(ourCluster, 2, 1)
		return err
	})
	s.check(err)
	s.hasOnly(fast, slow.Backup)
	s.hasOnly(s.take(ourCluster, 2, 1))
}

func TestSeriesWithConcurrentRuns(t *testing.T) {
	s := newSeriesFixture(t)
	taken := make([]string, 8)
	var runs sync.WaitGroup
	for i := range taken {
		runs.Go(func() { taken[i] = s.take(ourCluster, 1, 1) })
	}
	runs.Wait()
	_, err := os.Stat(slices.Max(taken))
	s.check(err)
	s.hasOnly(s.take(ourCluster, 1, 1))
}

func TestSeriesFreesAKilledRunsSpaceFirst(t *testing.T) {
	s := newSeriesFixture(t)
	killedRun := func(cluster [16]byte) string {
		p := &partialBackup{parent: s.dir, warn: s.warn}
		_, err := p.Write(encodeBackup(cluster, 1))
		s.check(errors.Join(err, p.file.Close(), p.unlock()))
		return p.dir
	}
	foreign := killedRun(otherCluster)
	killedRun(ourCluster)
	if _, err := s.add(1, sendBytes(encodeBackup(ourCluster, 2), syscall.ENOSPC)); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v", err)
	}
	s.hasOnly(foreign)
}
