package replica

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/replica/internal/placement"
	"dlm/wal"
)

// logSide is what the node wants from the log goroutine.
type logSide struct {
	busy    bool
	appends []*raftpb.Message // storage appends that raft asked for and that are not on their way yet
	running []*raftpb.Message // those on their way
	hard    *raftpb.HardState // the newest that raft has shown
	written *raftpb.HardState // the newest that was given to the log
	before  *raftpb.HardState // the one that was given before it
	synced  uint64            // position up to which the log is durable; nothing beyond it is applied
	last    uint64            // position of the last entry that raft has given to the log
	change  uint64            // position of the last one that changes the members, or that a start has found
	cut     uint64            // a durable snapshot covers the log up to here; 0 = nothing to cut
	// unmarked: the last batch has no frame after it yet, so damage to it would look like a torn tail (G5's exception).
	// An empty frame follows when nothing else has for MarkDelay since doneAt; then an idle node writes nothing more.
	unmarked bool
	doneAt   time.Duration
	begun    time.Duration // when the task on its way was
	// stuck: there was no room for the last task's batch. It is among the appends again, and waits.
	stuck   bool
	latency placement.Latency
}

// LogTask writes one batch to the log and syncs it, and drops what a snapshot has made superfluous.
type LogTask struct {
	batch wal.Batch
	write bool
	cut   uint64
	full  bool     // the disk was: what is removed gives room, and nobody waits for a sync
	aside []string // files to remove before, if it was
}

// LogResult is the outcome of a LogTask.
type LogResult struct {
	// Took may be set by the caller to the time that Run took. Otherwise the node counts until
	// LogDone, and takes a busy event loop for a slow disk.
	Took time.Duration

	err   error
	wrote bool
	aside []string // files that were cut off, for the file goroutine to remove
	room  int64    // that the log has left
	ready bool     // the next segment is made
}

// Full says whether the batch did not fit, and is to be tried again.
func (r LogResult) Full() bool { return errors.Is(r.err, wal.ErrFull) }

// Run does the task. It blocks for as long as the disk takes.
func (t *LogTask) Run(s *wal.Store) (res LogResult) {
	res.err = s.Discard(t.aside)
	if t.write && res.err == nil {
		res.err = s.Append(t.batch)
	}
	if t.cut > 0 && (res.err == nil || res.Full()) {
		full := res.Full()
		res.aside, res.err = s.Cut(t.cut)
		if (full || t.full) && res.err == nil {
			res.err = s.Discard(res.aside)
			res.aside = nil
		}
		if full && res.err == nil { // there may be room now
			res.err = s.Append(t.batch)
		}
	}
	res.wrote = t.write
	res.room, res.ready = s.Room()
	return res
}

// add takes a storage append of raft's, and returns those of its responses that need not wait.
//
// One that moves nothing but the commit index needs no write of its own, which would double a
// follower's syncs: the index goes along with the next batch, and recovery finds the rest out. Its
// responses wait only for the writes before it. The exception is a change of the members, whose
// commit decides whom a restarted member asks for votes.
func (l *logSide) add(m *raftpb.Message) (ready []*raftpb.Message) {
	if m.Term != nil {
		l.hard = &raftpb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit}
	}
	for _, e := range m.GetEntries() {
		if l.last = e.GetIndex(); e.GetType() != raftpb.EntryType_EntryNormal {
			l.change = l.last
		}
	}
	if !l.mustSync() {
		ready = takePreVotes(m)
	}
	earlier := l.appends
	if len(earlier) == 0 {
		earlier = l.running
	}
	switch {
	case len(m.GetEntries()) > 0, l.mustSync(), slices.ContainsFunc(m.Responses, isVote), len(m.Responses) > 0 && l.change > l.written.GetCommit():
		l.appends = append(l.appends, m)
	case len(earlier) > 0:
		last := earlier[len(earlier)-1]
		last.Responses = append(last.Responses, m.Responses...)
	default:
		ready = append(ready, m.Responses...)
	}
	return ready
}

// takePreVotes removes the answers to pre-votes from a storage append. They promise nothing, so they
// need not wait for earlier entries. Held back by slow disks, they would all be released at once,
// and several candidates would split the vote.
func takePreVotes(m *raftpb.Message) (answers []*raftpb.Message) {
	m.Responses = slices.DeleteFunc(m.Responses, func(r *raftpb.Message) bool {
		is := r.GetType() == raftpb.MessageType_MsgPreVoteResp
		if is {
			answers = append(answers, r)
		}
		return is
	})
	return answers
}

func (l *logSide) mustSync() bool {
	return l.hard.GetTerm() != l.written.GetTerm() || l.hard.GetVote() != l.written.GetVote()
}

// wants says whether there is a task to start.
func (l *logSide) wants() bool { return len(l.appends) > 0 || l.cut > 0 }

// start begins a task, if there is one. try: what did not fit may be tried again. several: other members count on what is written.
func (l *logSide) start(now, markDelay time.Duration, try, several bool) *LogTask {
	mark := l.unmarked && now >= l.doneAt+markDelay
	write := (len(l.appends) > 0 || mark) && (try || !l.stuck)
	if l.busy || !write && l.cut == 0 {
		return nil
	}
	t := &LogTask{write: write, cut: l.cut, full: l.stuck}
	if t.write {
		l.unmarked = len(l.appends) > 0
		t.batch.HardState = l.hard
		for _, m := range l.appends {
			t.batch.Entries = append(t.batch.Entries, m.GetEntries()...) // those of a new leader may replace some before them
		}
		// What others are told to count on must not depend on a frame that could be taken for a torn one.
		t.batch.Twice = several && l.hard.GetVote() != 0 && l.mustSync() || slices.ContainsFunc(t.batch.Entries, func(e *raftpb.Entry) bool {
			return e.GetType() != raftpb.EntryType_EntryNormal
		})
		l.before, l.written = l.written, l.hard
		l.running, l.appends = l.appends, nil
	}
	l.cut, l.busy, l.begun = 0, true, now
	return t
}

// sick says whether the disk has no room, or has not finished a task for so long.
func (l *logSide) sick(now, patience time.Duration) bool {
	return l.stuck || l.busy && now >= l.begun+patience
}

// syncTime is how long a write takes now; 0 = unknown.
func (l *logSide) syncTime(now time.Duration) time.Duration {
	if l.busy {
		return l.latency.Current(now, now-l.begun)
	}
	return l.latency.Current(now, 0)
}

// putBack returns what did not fit to what is to be written.
func (l *logSide) putBack() {
	l.stuck, l.written = true, l.before
	if len(l.running) == 0 {
		l.unmarked = true // it was a mark
	}
	l.appends, l.running = append(l.running, l.appends...), nil
}

// diskAdvice ends the error of a disk that failed.
const diskAdvice = "no acknowledged write is lost: check the disk, then restart the server"

// LogDone hands back the outcome of the LogTask on its way. After an error the node is done for: what the disk holds is
// unknown until the next start reads it. A batch that does not fit is no error; it waits.
func (n *Node) LogDone(now time.Duration, res LogResult) {
	n.observeClock(now)
	if !n.log.busy {
		panic(broken("the outcome of a task for the log, and none is on its way"))
	}
	n.log.busy = false
	n.detector.Synced(now - n.log.begun)
	n.log.doneAt = now
	n.files.aside = append(n.files.aside, res.aside...)
	n.space.log, n.space.ready = res.room, res.ready
	if res.Full() {
		n.log.putBack()
		n.assess()
		if len(n.files.aside) > 0 {
			n.space.checkAt = n.now // they give room
		}
		return
	}
	if res.err != nil {
		n.fail(fmt.Errorf("replica: the log: %w; %s", res.err, diskAdvice))
		return
	}
	if res.wrote {
		n.log.latency.Add(now, cmp.Or(res.Took, now-n.log.begun))
	}
	if n.log.stuck && !res.wrote {
		n.space.checkAt = n.now // segments were cut, so there may be room now
	}
	n.log.stuck = n.log.stuck && !res.wrote
	if n.space.level != DiskOK {
		n.assess()
	}
	done := n.log.running
	n.log.running = nil
	for _, m := range done {
		if err := n.storage.Append(m.GetEntries()); err != nil {
			n.fail(fmt.Errorf("replica: %w", err))
			return
		}
		if k := len(m.GetEntries()); k > 0 {
			n.log.synced = m.GetEntries()[k-1].GetIndex()
		}
		n.step(m.GetResponses())
	}
}
