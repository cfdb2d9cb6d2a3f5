package core

import (
	"encoding/binary"
	"testing"

	"pgregory.net/rapid"

	dlmv1 "dlm/api/dlm/v1"
)

// lineage is a cluster through restarts, upgrades and losses of data, and the IDs that it has issued.
type lineage struct {
	t       *rapid.T
	c       *Core
	version uint64
	wall    uint64
	issued  map[uint64]bool
	newest  uint64 // the highest ID issued in Version6
}

func (l *lineage) entry(floor uint64, requests ...*dlmv1.Request) Output {
	return l.c.Replay(l.c.index+1, &dlmv1.Batch{Version: l.version, TokenFloor: floor, Requests: requests})
}

func (l *lineage) adopt(c *Core, err error) {
	if err != nil {
		l.t.Fatal(err)
	}
	l.c = c
}

func (l *lineage) open() uint64 {
	key := binary.BigEndian.AppendUint64(make([]byte, 8), uint64(len(l.issued)))
	id := l.entry(0, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: key}}}).Answers[0].Session
	if l.issued[id] || id == 0 || id >= exactLimit {
		l.t.Fatalf("session ID %d is used twice or out of range", id)
	}
	l.issued[id] = true
	if l.version < Version6 {
		return id
	}
	if id <= l.newest {
		l.t.Fatalf("session ID %d follows %d", id, l.newest)
	}
	if token := l.c.lastToken; id < token+min(1<<46, (exactLimit-token)/8) {
		l.t.Fatalf("session ID %d is close to token %d", id, token)
	}
	l.newest = id
	return id
}

func (l *lineage) work() {
	first, second := l.open(), l.open()
	if second != first+1 {
		l.t.Fatalf("session ID %d follows %d", second, first)
	}
	acquire := &dlmv1.Request_Acquire{Acquire: &dlmv1.Acquire{Lock: "l", Mode: dlmv1.Mode_MODE_SHARED}}
	if a := l.entry(0, &dlmv1.Request{Session: first, Instance: 1, Sequence: 1, Op: acquire}).Answers[0]; a.Token == 0 {
		l.t.Fatalf("no grant: %v", a)
	}
}

// now returns a later reading of the wall clock each time.
func (l *lineage) now() uint64 {
	l.wall++
	return l.wall
}

func TestSessionIDsStayAboveTokens(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const today, endOf2099 = 1_800_000_000_000, clockLimit - 1_000_000
		l := &lineage{t: t, version: Version5, issued: map[uint64]bool{}}
		l.wall = rapid.SampledFrom([]uint64{today, endOf2099}).Draw(t, "wall")
		wipe := func(*rapid.T) { l.adopt(New(Config{FirstToken: FirstToken(l.now())})) }
		wipe(t)
		snapshot, snapshotVersion, backup := l.c.Snapshot(), l.version, l.c.Backup()
		restore := func(floor uint64) {
			r := Rebirth{WallMillis: l.now(), TokenFloor: floor}
			binary.BigEndian.PutUint64(r.ClusterID[:], r.WallMillis)
			l.adopt(Reborn(backup, r))
		}
		t.Repeat(map[string]func(*rapid.T){
			"work":     func(*rapid.T) { l.work() },
			"upgrade":  func(*rapid.T) { l.version = Version6 },
			"restart":  func(*rapid.T) { l.entry(FirstToken(l.now())) },
			"wipe":     wipe,
			"snapshot": func(*rapid.T) { snapshot, snapshotVersion = l.c.Snapshot(), l.version },
			"back up":  func(*rapid.T) { backup = l.c.Backup() },
			"restore": func(*rapid.T) {
				l.version = Version6
				restore(0)
			},
			"roll back": func(*rapid.T) {
				l.version = snapshotVersion
				l.adopt(Restore(snapshot))
				l.entry(FirstToken(l.now()))
			},
		})
		l.version = Version6
		for _, left := range []uint64{1 << 49, 1 << 40, 1 << 20} {
			restore(exactLimit - left)
			l.work()
			backup = l.c.Backup()
			restore(0)
			l.work()
		}
	})
}

func TestVersion5HasNoGap(t *testing.T) {
	c, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	floor := FirstToken(1_800_000_000_000)
	open := &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: make([]byte, 16)}}}
	out := c.Replay(1, &dlmv1.Batch{Version: Version5, TokenFloor: floor, Requests: []*dlmv1.Request{open}})
	if got := out.Answers[0].Session; got != floor {
		t.Errorf("session ID %d, want %d", got, floor)
	}
}
