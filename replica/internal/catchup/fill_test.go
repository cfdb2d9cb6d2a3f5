package catchup

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/wal"
)

func prefixOf(data string) (p prefix) {
	p.extend([]byte(data))
	return p
}

func fileOf(data string) core.FileRecord {
	p := prefixOf(data)
	return core.FileRecord{ID: 1, Name: "f", Length: p.length, CRC: p.crc}
}

// The earlier download may have followed a newer snapshot, and so have left these bytes unverified.
func TestStagedBytesCountOnlyIfTheyCanBeVerified(t *testing.T) {
	own := prefixOf("a")
	for earlier, want := range map[string]string{"ab": "ab", "ax": "ax", "abc": "abc", "axc": "a", "abcd": "a"} {
		if got := newTransfer(fileOf("abc"), own, staged{own, prefixOf(earlier)}).got; got != prefixOf(want) {
			t.Errorf("with %q staged, the transfer continues at %d, and not after %q", earlier, got.length, want)
		}
	}
}

func TestSoleVoterConfirmsItsOwnSnapshot(t *testing.T) {
	for _, c := range []struct {
		voters []uint64
		want   Cause
	}{{[]uint64{2}, OwnHistory}, {[]uint64{3}, Undecided}, {[]uint64{2, 3}, Undecided}} {
		d := Download{source: 2, unverified: true, snap: wal.Snapshot{Voters: c.voters}}
		if got := d.otherHistory(); got != c.want {
			t.Errorf("with the voters %v the cause is %d, want %d", c.voters, got, c.want)
		}
	}
}

func TestKeptFilesDoNotDelayTheNextAttempt(t *testing.T) {
	d := Download{source: 2, unverified: true}
	if d.AllowRemoval(false) {
		t.Fatal("an unconfirmed snapshot removes files without need")
	}
	d.Postpone(time.Second)
	notice := &dlmv1.PeerBehind{First: 9, Source: 2, Any: true}
	if !d.Begin(time.Second, 1, notice) || !d.AllowRemoval(false) {
		t.Fatal("no attempt follows that removes the files")
	}
	if d.Postpone(time.Second); d.Begin(time.Second, 1, notice) {
		t.Error("a third attempt follows at once")
	}
}

// The first pass takes an hour, and ends in a mismatch.
func TestTimeForWhichASourceIsAvoided(t *testing.T) {
	for _, c := range []struct {
		secondPass string
		took, want time.Duration
		cause      Cause
	}{
		{"a", 0, minAvoidance, Unfinished},
		{"a", 3 * time.Second, 30 * time.Second, Unfinished},
		{"a", time.Hour, maxAvoidance, Unfinished},
		{"axc", 0, maxAvoidance, BadSource},
	} {
		file := newTransfer(fileOf("abc"), prefixOf("a"), staged{})
		d := Download{phase: filling, source: 2, transfers: map[uint64]*transfer{1: file}, added: []Added{{1, 1, 3}}}
		receive := func(now time.Duration, data string) {
			d.pulls = []*pull{{spans: []span{file.rest()}, piece: &dlmv1.PeerPiece{Data: []byte(data)}}}
			d.have = map[uint64]staged{}
			d.Written(d.Writes(now))
		}
		receive(time.Hour, "xc")
		now := time.Hour + c.took
		receive(now, c.secondPass)
		got, why := d.avoidUntil[offer{source: 2}]-now, d.TakeContradiction()
		if got != c.want || why == nil || why.Cause != c.cause {
			t.Errorf("after %q in %v, the source is avoided for %v, want %v: %v", c.secondPass, c.took, got, c.want, why)
		}
	}
}
