package wal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// logOf gives the log as "index:term" words.
func logOf(entries []*raftpb.Entry) string {
	var words []string
	for _, e := range entries {
		words = append(words, fmt.Sprintf("%d:%d", e.GetIndex(), e.GetTerm()))
	}
	return strings.Join(words, " ")
}

// span is the entries of a term from one index to another, each so large that a segment has few of them.
func span(from, to, term uint64) (entries []*raftpb.Entry) {
	for i := from; i <= to; i++ {
		entries = append(entries, entry(i, term, strings.Repeat("x", sectorSize)))
	}
	return entries
}

// A new leader's entries replace a follower's conflicting ones: in the running store, after Cut, and
// after each of two restarts.
func TestANewLeaderReplacesEntries(t *testing.T) {
	for _, c := range []struct {
		name    string
		batches [][]*raftpb.Entry
		want    string
	}{
		{"one", [][]*raftpb.Entry{span(2, 4, 1), span(4, 4, 2)}, "2:1 3:1 4:2"},
		{"a tail", [][]*raftpb.Entry{span(2, 4, 1), span(5, 9, 1), span(5, 6, 2)}, "2:1 3:1 4:1 5:2 6:2"},
		{"twice", [][]*raftpb.Entry{span(2, 9, 1), span(5, 8, 2), span(4, 5, 3), span(6, 6, 3)}, "2:1 3:1 4:3 5:3 6:3"},
		{"within a batch", [][]*raftpb.Entry{append(span(2, 9, 1), span(4, 5, 2)...)}, "2:1 3:1 4:2 5:2"},
		{"by an older term", [][]*raftpb.Entry{span(2, 4, 1), span(5, 9, 4), span(5, 6, 2)}, "2:1 3:1 4:1 5:2 6:2"},
	} {
		all := strings.Fields(c.want)
		for snapshot := range len(all) + 1 { // how many of these entries it covers
			for _, power := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/snapshot %d/power %v", c.name, snapshot+1, power), func(t *testing.T) {
					w := started(t)
					for _, entries := range c.batches {
						mustAppend(t, w, Batch{Entries: entries})
					}
					if snapshot > 0 {
						sn := Snapshot{Index: uint64(snapshot) + 1, Term: uint64(all[snapshot-1][2] - '0')}
						if err := w.store.SaveSnapshot(sn); err != nil {
							t.Fatal(err)
						}
						if _, err := w.store.Cut(sn.Index); err != nil {
							t.Fatal(err)
						}
					}
					next, term := uint64(len(all))+2, uint64(7)
					mustAppend(t, w, Batch{Entries: span(next, next, term)})
					want := strings.Join(append(all[snapshot:len(all):len(all)], fmt.Sprintf("%d:%d", next, term)), " ")
					for range 2 { // the second time it is read from the copy that the first has made
						w.restart(power)
						if rec, err := reopen(t, w); err != nil || logOf(rec.Entries) != want {
							t.Fatalf("got %v, %v; want %s", rec, err, want)
						}
					}
				})
			}
		}
	}
}

// misuse is what no batch may ask for, on a log with the entries 2 to 6 of term 3, of which 4 are committed, and with a vote for 7.
var misuse = map[string]Batch{
	"a gap":                             {Entries: span(8, 8, 3)},
	"a gap within":                      {Entries: append(span(7, 7, 3), span(9, 9, 3)...)},
	"instead of what the snapshot has":  {Entries: span(2, 2, 4)},
	"instead of what was committed":     {Entries: span(4, 4, 4)},
	"a committed one within":            {Entries: append(span(7, 7, 3), span(4, 4, 4)...)},
	"an older term":                     {Entries: span(7, 7, 2)},
	"an older term within":              {Entries: append(span(7, 7, 5), span(8, 8, 4)...)},
	"no index":                          {Entries: span(0, 0, 3)},
	"a second vote in a term":           {HardState: hardState{3, 8, 4}.proto()},
	"a vote taken back":                 {HardState: hardState{3, 0, 4}.proto()},
	"a former term":                     {HardState: hardState{2, 7, 4}.proto()},
	"committed beyond the log":          {HardState: hardState{3, 7, 7}.proto()},
	"committed what it takes away":      {HardState: hardState{4, 7, 6}.proto(), Entries: span(5, 5, 4)},
	"committed what it takes away here": {HardState: hardState{4, 7, 8}.proto(), Entries: append(span(7, 8, 3), span(7, 7, 4)...)},
}

func busy(t *testing.T) *world {
	w := started(t)
	mustAppend(t, w, Batch{HardState: hardState{3, 7, 4}.proto(), Entries: span(2, 6, 3)})
	if err := w.store.SaveSnapshot(Snapshot{Index: 2, Term: 3}); err != nil {
		t.Fatal(err)
	}
	return w
}

// Append rejects batches that Raft never produces, and leaves the log unchanged.
func TestMisusedBatchesAreRefused(t *testing.T) {
	for name, b := range misuse {
		w := busy(t)
		if err := w.store.Append(b); !errors.Is(err, ErrUse) {
			t.Errorf("%s: %v", name, err)
		}
		rec, err := reopen(t, w)
		if err != nil || logOf(rec.Entries) != "3:3 4:3 5:3 6:3" || rec.HardState.GetTerm() != 3 || rec.HardState.GetVote() != 7 {
			t.Errorf("%s: then there is %v, %v", name, rec, err)
		}
	}
}

// A replaced committed entry on disk is corruption. Inspect and Open report the same location.
func TestCommittedEntryIsReplacedOnTheDisk(t *testing.T) {
	w := busy(t)
	w.store.log.hard.commit = 2 // the store forgets what it must not replace
	mustAppend(t, w, Batch{HardState: hardState{4, 7, 2}.proto(), Entries: span(3, 4, 4)})
	in := agree(t, "a replaced entry", w)
	if in.Err == nil || !strings.Contains(in.Err.Error(), "entry 3 would replace a committed entry") {
		t.Error(in.Err)
	}
}

// A batch with only a vote is durable when Append returns, and the vote cannot change within its
// term.
func TestVoteOnlyBatches(t *testing.T) {
	w := started(t)
	rng := rand.New(rand.NewPCG(1, 1))
	mustAppend(t, w, Batch{Entries: span(2, 3, 1)})
	for term := uint64(2); term < 30; term++ {
		vote := hardState{term, uint64(1 + rng.IntN(3)), 1}
		mustAppend(t, w, Batch{HardState: vote.proto()})
		w.restart(term%2 == 0)
		rec, err := reopen(t, w)
		if err != nil || logOf(rec.Entries) != "2:1 3:1" {
			t.Fatal(rec, err)
		}
		if got := (hardState{rec.HardState.GetTerm(), rec.HardState.GetVote(), rec.HardState.GetCommit()}); got != vote {
			t.Fatalf("the vote %v came back as %v", vote, got)
		}
	}
}

// A lagging member saves another member's snapshot while its own log still grows, with entries that
// conflict with the leader's or precede the snapshot. After a crash at any point, recovery returns
// the old snapshot with its log, or the new snapshot with only the leader's entries.
func TestSnapshotOfAnotherMember(t *testing.T) {
	for _, c := range []struct {
		name        string
		own, leader []*raftpb.Entry // own entries; what the leader sends after its snapshot was saved
		want        string          // of the log, after the new snapshot
	}{
		{"ahead of the log", span(2, 4, 1), nil, ""},
		{"the log ends with it", span(2, 6, 1), nil, ""},
		{"own entries follow it", span(2, 9, 1), nil, ""},
		{"the log goes on before it", span(2, 3, 1), span(4, 5, 3), ""},
		{"the log goes on beyond it", span(2, 3, 1), span(4, 8, 3), "7:3 8:3"},
		{"own entries are replaced before it", span(2, 9, 1), span(4, 5, 3), ""},
		{"own entries are replaced beyond it", span(2, 9, 1), span(4, 7, 3), "7:3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			finished, replaced := false, 0
			for stop := 0; !finished; stop++ {
				w := started(t)
				mustAppend(t, w, Batch{HardState: hardState{1, 7, 2}.proto(), Entries: c.own})
				w.disk.StopAfter(stop)
				err := w.store.SaveSnapshot(Snapshot{Index: 6, Term: 3, Voters: []uint64{7, 8}})
				saved := err == nil
				if saved && c.leader != nil {
					err = w.store.Append(Batch{HardState: hardState{3, 8, 2}.proto(), Entries: c.leader})
				}
				if err == nil {
					_, err = w.store.Cut(6)
				}
				if finished = err == nil; !finished && !faulty(err) {
					t.Fatalf("stopped after %d changes: %v", stop, err)
				}
				for again := range 2 {
					w.restart(stop%2 == 0)
					rec, err := reopen(t, w)
					if err != nil {
						t.Fatalf("stopped after %d changes, opened %d times since: %v", stop, again, err)
					}
					got := logOf(rec.Entries)
					switch {
					case rec.Snapshot.Index == 6 && (got == c.want || got == "" && !finished):
						replaced++
					case rec.Snapshot.Index == 6 || saved || got != logOf(c.own):
						t.Fatalf("stopped after %d changes, opened %d times since: the snapshot at %d and %s", stop, again, rec.Snapshot.Index, got)
					}
				}
			}
			if replaced < 4 {
				t.Errorf("the new snapshot came back %d times", replaced)
			}
		})
	}
}
