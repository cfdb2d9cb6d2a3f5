package goals

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
)

// standing is the state that must survive every crash: some holders, and a queue for the first one's
// lock.
type standing struct {
	holders []*client.Lock
	waiters []*waiting // in the order in which they asked
	served  chan *waiting
}

// waiting is one waiter in the queue, with its own session.
type waiting struct {
	session *client.Session
	token   uint64
	err     error
}

const (
	standingHolders = 3
	standingWaiters = 6
)

// stand creates the holders and the waiters at the start of the run.
func (g *crashGoal) stand(ctx context.Context) error {
	st := &g.standing
	for i := range standingHolders {
		s, err := g.c.OpenSession(ctx, client.WithTTL(lossyTTL), client.WithLabel("standing holder"))
		if err != nil {
			return err
		}
		floor := g.ledger.Floor()
		lk, err := s.Lock(ctx, fmt.Sprintf("%s-standing-%d", g.id, i))
		if err != nil {
			return err
		}
		if err := g.ledger.Granted(lk.Name(), lk.Token(), floor); err != nil {
			return err
		}
		st.holders = append(st.holders, lk)
	}
	st.served = make(chan *waiting, standingWaiters)
	for range standingWaiters {
		s, err := g.c.OpenSession(ctx, client.WithTTL(lossyTTL), client.WithLabel("standing waiter"))
		if err != nil {
			return err
		}
		w := &waiting{session: s}
		st.waiters = append(st.waiters, w)
		go g.wait(ctx, w, st.holders[0].Name())
		if err := st.queueLength(ctx, g.c, len(st.waiters)); err != nil {
			return err
		}
	}
	return st.check(ctx, g.c)
}

// wait blocks until the waiter is granted the lock, records the grant, and releases the lock.
func (g *crashGoal) wait(ctx context.Context, w *waiting, name string) {
	floor := g.ledger.Floor()
	lk, err := w.session.Lock(ctx, name)
	if err == nil {
		w.token = lk.Token()
		g.standing.served <- w
		err = errors.Join(g.ledger.Granted(name, lk.Token(), floor), lk.Unlock(ctx))
	}
	w.err = err
}

func (st *standing) queueLength(ctx context.Context, c *client.Client, n int) error {
	for {
		info, err := c.GetLock(ctx, st.holders[0].Name())
		if err != nil {
			return err
		}
		if len(info.GetWaiters()) == n {
			return nil
		}
		sleep(ctx, time.Millisecond)
	}
}

// check verifies the holds with both the client library and the server, and the queue with the server.
func (st *standing) check(ctx context.Context, c *client.Client) error {
	for _, lk := range st.holders {
		current, info, err := c.CheckToken(ctx, lk.Name(), lk.Token())
		if err != nil {
			return err
		}
		if !current || !lk.Held() {
			return fmt.Errorf("lock %q is no longer held with token %d: the server reports %v, the client %v", lk.Name(), lk.Token(), info, lk.Err())
		}
	}
	info, err := c.GetLock(ctx, st.holders[0].Name())
	if err != nil {
		return err
	}
	var want, got []uint64
	for _, w := range st.waiters {
		want = append(want, w.session.ID())
	}
	for _, w := range info.GetWaiters() {
		got = append(got, w.GetSession())
	}
	if !slices.Equal(want, got) {
		return fmt.Errorf("sessions %v wait for lock %q, want %v", got, info.GetLock(), want)
	}
	return nil
}

// served releases the first lock, and checks that the waiters get it in FIFO order.
func (g *crashGoal) served(ctx context.Context, s *rig.Scenario) error {
	if g.calm {
		return nil
	}
	st := &g.standing
	if err := st.holders[0].Unlock(ctx); err != nil {
		return err
	}
	s.Inject(1, "after %d server starts, the holder released the lock that %d clients had awaited since the first start", g.starts, len(st.waiters))
	for i, want := range st.waiters {
		select {
		case w := <-st.served:
			if w != want {
				return fmt.Errorf("session %d got the lock at position %d, want session %d", w.session.ID(), i+1, want.session.ID())
			}
			if i > 0 && w.token <= st.waiters[i-1].token {
				return fmt.Errorf("token %d follows token %d: tokens must increase", w.token, st.waiters[i-1].token)
			}
		case <-ctx.Done():
			return fmt.Errorf("the waiter at position %d was not granted the lock: %w", i+1, context.Cause(ctx))
		}
	}
	s.See("all waiters got the lock in FIFO order, with tokens %d to %d", st.waiters[0].token, st.waiters[len(st.waiters)-1].token)
	for _, lk := range st.holders[1:] {
		if err := lk.Unlock(ctx); err != nil {
			return err
		}
	}
	return nil
}

// newestFile returns the file that matches pattern and whose name sorts last.
func newestFile(dir, pattern string) (string, error) {
	names, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil {
		return "", err
	}
	if len(names) == 0 {
		return "", fmt.Errorf("no %s in %s", pattern, dir)
	}
	return slices.Max(names), nil
}

const (
	logSector  = 4096
	frameMagic = "DLMF" // starts each frame of a log segment, at a sector boundary: see package wal
)

// tearTail simulates a power loss during a write. It appends a copy of the start of the log's last
// record, and returns the number of bytes in that copy.
func tearTail(dir string) (int64, error) {
	name, err := newestFile(dir, "segment-????????????????")
	if err != nil {
		return 0, err
	}
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	image, err := os.ReadFile(name)
	if err != nil {
		return 0, err
	}
	begin, end := lastFrame(image)
	if begin == 0 || end+logSector > len(image) {
		return 0, fmt.Errorf("%s: the segment has no record, or no space after the last record", name)
	}
	torn := bytes.TrimRight(image[begin:begin+logSector/2], "\x00")
	sector := make([]byte, logSector) // it may have held a stale frame
	copy(sector, torn)
	_, err = f.WriteAt(sector, int64(end))
	return int64(len(torn)), errors.Join(err, f.Sync())
}

// lastFrame returns the extent of a segment's last valid frame, or 0 as its beginning. A reused segment
// has stale frames after that one, whose checksums do not fit its salt.
func lastFrame(segment []byte) (begin, end int) {
	const saltAt, checksumAt, lengthAt, headerBytes = 32, 4, 8, 16
	le, table := binary.LittleEndian, crc32.MakeTable(crc32.Castagnoli)
	for end = logSector; end < len(segment) && bytes.HasPrefix(segment[end:], []byte(frameMagic)); {
		frame := segment[end:]
		length := headerBytes + int(le.Uint32(frame[lengthAt:]))
		if length > len(frame) {
			break
		}
		place := le.AppendUint64(bytes.Clone(segment[saltAt:saltAt+8]), uint64(end))
		if crc32.Checksum(append(place, frame[lengthAt:length]...), table) != le.Uint32(frame[checksumAt:]) {
			break
		}
		begin, end = end, end+(length+logSector-1)/logSector*logSector
	}
	return begin, end
}
