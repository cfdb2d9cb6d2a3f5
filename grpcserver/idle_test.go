package grpcserver

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dlm/wal/osfs"
	"dlm/wal/vfs"
)

// countingFS counts what reaches the disk.
type countingFS struct {
	vfs.FS
	writes, syncs atomic.Int64
}

type countingFile struct {
	vfs.File
	fs *countingFS
}

func (f *countingFS) Create(name string) (vfs.File, error) {
	file, err := f.FS.Create(name)
	return countingFile{file, f}, err
}

func (f *countingFS) Open(name string) (vfs.File, error) {
	file, err := f.FS.Open(name)
	return countingFile{file, f}, err
}

func (f countingFile) WriteAt(p []byte, at int64) (int, error) {
	f.fs.writes.Add(1)
	return f.File.WriteAt(p, at)
}

func (f countingFile) WriteSynced(p []byte, at int64) error {
	f.fs.writes.Add(1)
	f.fs.syncs.Add(1)
	return f.File.WriteSynced(p, at)
}

func (f countingFile) Sync() error {
	f.fs.syncs.Add(1)
	return f.File.Sync()
}

// While a lock is held, a server that nobody asks anything only logs the time now and then. Without
// sessions it writes nothing and has no turns, however long that lasts, even with a client connected.
func TestIdleServerDoesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &countingFS{FS: osfs.New()}
		var turns atomic.Int64 // each reads the clock
		began := time.Now()
		s := startInMemory(t, Options{Dir: t.TempDir(), FS: disk, Clock: func() time.Duration {
			turns.Add(1)
			return time.Since(began)
		}})
		c, cc := s.connect()
		defer cc.Close()
		if _, err := c.Stream(t.Context()); err != nil {
			t.Fatal(err)
		}
		session := must(t, c, open("a", 10*time.Minute)).GetSession()
		must(t, c, acquire(session, 1, "held", nil))
		rest := func(what string, d time.Duration, writes, most int64) {
			t.Helper()
			turns.Store(0)
			disk.writes.Store(0)
			disk.syncs.Store(0)
			time.Sleep(d)
			synctest.Wait()
			if n, w, f := turns.Load(), disk.writes.Load(), disk.syncs.Load(); w > writes || f > writes || n > most {
				t.Errorf("%s: %d writes, %d syncs, %d readings of the clock, but at most %d writes and %d readings may be", what, w, f, n, writes, most)
			}
		}
		time.Sleep(10 * time.Second)
		const writes = 3 * int64(9*time.Minute/(5*time.Second)) // every 5 s a stamp, its mark, and zeros for the next segment
		rest("while a lock is held", 9*time.Minute, writes, 6*writes)
		time.Sleep(time.Minute) // the session ends
		read, err := c.Query(timeout(t), getLock("held"))
		if err != nil || len(read.GetLock().GetHolders()) != 0 {
			t.Fatalf("the session has not ended: %v %v", read, err)
		}
		time.Sleep(10 * time.Second)
		rest("with nothing held", 2*time.Hour, 0, 0)
		s.stop()
	})
}
