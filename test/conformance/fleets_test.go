package conformance

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dlm/test/conformance/protocol"
)

// fleet is the runner's view of the workers that divide one name. Their work appends its starts and
// ends to one local file, whose order is therefore the real one.
type fleet struct {
	run     *run
	name    string
	n       int
	slots   int // n, and the slots that are out of service
	inPool  bool
	file    string
	workers []*worker // in the order in which they joined
	joined  int
	starts  int // when it was last balanced
}

type worker struct {
	*actor
	text string
	hold int
	ttl  time.Duration
}

func (r *run) fleet(name string, n int) *fleet {
	f := &fleet{run: r, name: name, n: n, slots: n, file: filepath.Join(r.tempDir(), "work")}
	r.must(harness, os.WriteFile(f.file, nil, 0o644))
	return f
}

func (f *fleet) nameOf(l *library, number int) string {
	return fmt.Sprintf("%s-%s-%d", f.name, l.name, number)
}

// start starts a worker whose work needs some time to stop.
func (f *fleet) start(p *process, n int, ttl, stopping time.Duration) *worker {
	f.joined++
	text := f.nameOf(p.library, f.joined)
	w := &worker{actor: p.actor(text, ttl), text: text, ttl: ttl}
	command := protocol.Command{Op: "divide", Client: w.id, File: f.file, Text: text}
	command.Request = request{Lock: f.run.prefix + f.name, Permits: uint64(n), TTL: ttl.Seconds()}
	if stopping > 0 {
		command.Wait = new(stopping.Seconds())
	}
	w.hold = p.send(command).ok().ID
	return w
}

// join adds a worker, which must get its share and cause no other move.
func (f *fleet) join(p *process, ttl, stopping time.Duration) *worker {
	n := f.n
	if f.inPool {
		n = 0
	}
	w := f.start(p, n, ttl, stopping)
	f.run.until(progress, func() string {
		holders, waiters := f.run.labels(f.name + "/members")
		return unless(slices.Contains(append(holders, waiters...), w.name), "%s has not joined", w.text)
	})
	f.workers = append(f.workers, w)
	f.untilBalanced(f.shares()[w.text])
	if !f.run.inFake() {
		f.requireTTL(w)
	}
	return w
}

// requireTTL checks each session of a worker. Its TTL decides how soon the others take over after a crash.
func (f *fleet) requireTTL(w *worker) {
	r := f.run
	ctx, cancel := r.bounded(harness)
	defer cancel()
	own := map[uint64]bool{}
	for _, lock := range []string{"/members", "/partitions"} {
		info, err := r.cluster.admin.GetLock(ctx, r.prefix+f.name+lock)
		r.must(harness, err)
		for _, h := range info.GetHolders() {
			own[h.GetSession()] = h.GetLabel() == w.name
		}
		for _, waiter := range info.GetWaiters() {
			own[waiter.GetSession()] = waiter.GetLabel() == w.name
		}
	}
	checked := 0
	for s, err := range r.cluster.admin.Sessions(ctx) {
		r.must(harness, err)
		if own[s.GetSession()] {
			ttl := time.Duration(s.GetTtlNanos())
			r.require(ttl == w.ttl, result, "%s has a session with a TTL of %v, want %v", w.text, ttl, w.ttl)
			checked++
		}
	}
	r.require(checked > 0, noLoss, "%s has no session", w.text)
}

func (w *worker) beginLeave() *call {
	return w.process.send(protocol.Command{Op: "leave", Hold: w.hold})
}

func (f *fleet) leave(w *worker) {
	w.beginLeave().ok()
	f.gone(w)
}

// gone follows the end of a worker. None of its work may remain, and only its partitions may move.
func (f *fleet) gone(w *worker) {
	f.run.require(f.read().counts()[w.text] == 0, result, "the call of %s has returned before its work", w.text)
	moves := f.shares()[w.text]
	f.workers = slices.DeleteFunc(f.workers, func(o *worker) bool { return o == w })
	if len(f.workers) > 0 {
		f.untilBalanced(moves)
	}
}

func (f *fleet) kill(w *worker) {
	f.crash(w)
	f.gone(w)
}

func (f *fleet) crash(w *worker) {
	r := f.run
	w.process.kill()
	r.mu.Lock()
	r.actors = slices.DeleteFunc(r.actors, func(a *actor) bool { return a == w.actor })
	r.mu.Unlock()
	f.write("killed", w.text, 0, 0)
}

// write adds a line of the runner to the fleet's file.
func (f *fleet) write(event, who string, partition int, token uint64) {
	file, err := os.OpenFile(f.file, os.O_WRONLY|os.O_APPEND, 0)
	f.run.must(harness, err)
	defer file.Close()
	_, err = fmt.Fprintln(file, event, who, partition, token)
	f.run.must(harness, err)
}

// disband lets the workers leave, the oldest first, so that each remaining one changes its rank.
func (f *fleet) disband() {
	for len(f.workers) > 0 {
		f.leave(f.workers[0])
	}
}

// shares returns the counts that the convention gives to the workers that have any.
func (f *fleet) shares() map[string]int {
	shares, m := map[string]int{}, min(len(f.workers), f.n)
	for rank, w := range f.workers[:m] {
		shares[w.text] = (f.n + m - 1 - rank) / m
	}
	return shares
}

func (f *fleet) untilBalanced(moves int) {
	moved := f.untilShared()
	f.run.require(moved == moves, noLoss, "%d partitions have moved, want %d", moved, moves)
}

// untilShared waits until the workers have their shares, and returns the number of moves since the last call.
func (f *fleet) untilShared() (moved int) {
	var log *workLog
	f.run.until(progress, func() string {
		log = f.read()
		return unless(maps.Equal(log.counts(), f.shares()), "the workers have %v, want %v", log.counts(), f.shares())
	})
	f.run.underWay()
	moved, f.starts = log.starts-f.starts, log.starts
	return moved
}

func (f *fleet) read() *workLog {
	content, err := os.ReadFile(f.file)
	f.run.must(harness, err)
	log, err := judgeWork(string(content), f.slots)
	if err != nil {
		f.run.logf("the work of %s:\n%s", f.name, content)
		panic(err)
	}
	return log
}

// workLog is the state after the lines of a fleet's file.
type workLog struct {
	owners map[int]string // of the partitions with running work
	tokens map[int]uint64
	starts int
}

func (l *workLog) counts() map[string]int {
	counts := map[string]int{}
	for _, owner := range l.owners {
		counts[owner]++
	}
	return counts
}

// judgeWork checks that a partition's work never overlaps, and that its tokens increase.
func judgeWork(content string, n int) (*workLog, error) {
	l := &workLog{owners: map[int]string{}, tokens: map[int]uint64{}}
	revoked := map[uint64]bool{}
	for line := range strings.Lines(content[:strings.LastIndex(content, "\n")+1]) {
		var event, who string
		var partition int
		var token uint64
		_, err := fmt.Sscan(line, &event, &who, &partition, &token)
		switch {
		case err != nil || partition < 0 || partition >= n:
			return nil, failed(result, "the work has written %q", line)
		case event == "killed":
			maps.DeleteFunc(l.owners, func(_ int, owner string) bool { return owner == who })
		case event == "revoked":
			revoked[token] = true
			delete(l.owners, partition)
		case event == "end" && revoked[token]:
		case event == "end" && l.owners[partition] == who && l.tokens[partition] == token:
			delete(l.owners, partition)
		case event != "start":
			return nil, failed(result, "%q follows no such start", line)
		case l.owners[partition] != "":
			return nil, failed(safeLeases, "%s starts partition %d while %s works on it", who, partition, l.owners[partition])
		case token <= l.tokens[partition]:
			return nil, failed(fencing, "%s has partition %d with token %d after %d", who, partition, token, l.tokens[partition])
		default:
			l.owners[partition], l.tokens[partition] = who, token
			l.starts++
		}
	}
	return l, nil
}

func TestJudgeWork(t *testing.T) {
	for content, want := range map[string]check{
		"start a 0 1\nstart a 1 2\nend a 0 1\nstart b 0 3\nsta": "",
		"start a 0 1\nkilled a 0 0\nstart b 0 2\n":              "",
		"start a 0 1\nrevoked a 0 1\nstart b 0 2\nend a 0 1\n":  "",
		"start a 0 1\nstart b 0 2\n":                            safeLeases,
		"start a 0 2\nend a 0 2\nstart b 0 2\n":                 fencing,
		"start a 0 1\nend b 0 1\n":                              result,
		"start a 2 1\n":                                         result,
	} {
		if _, err := judgeWork(content, 2); checkOf(err) != want {
			t.Errorf("%q: got %v, want %q", content, err, want)
		}
	}
}

// changingFleet lets workers join, leave, stop slowly and die, and one bring another number of
// partitions. Each change must move only what balance requires.
func changingFleet(r *run) {
	p, f := r.join(r.library), r.fleet("orders", 11)
	slow := f.join(p, forever, r.lease(2*time.Second))
	f.join(p, forever, 0)

	other := f.start(p, f.n+1, forever, 0)
	p.send(protocol.Command{Op: "divided", Hold: other.hold}).expect(protocol.Invalid)
	f.untilBalanced(0)

	leaving := slow.beginLeave()
	r.until(progress, func() string {
		members, _ := r.labels("orders/members")
		return unless(!slices.Contains(members, slow.name), "%s is still a member", slow.text)
	})
	r.require(f.read().counts()[slow.text] > 0, staged, "%s was a member until its work had stopped", slow.text)
	leaving.ok()
	f.gone(slow)

	f.join(p, forever, 0)
	if !r.inFake() {
		f.kill(f.join(r.start(r.library), r.lease(serviceLease), 0))
	}
	f.disband()
}

// spareWorkers has more workers than partitions. A spare one can leave, and takes over from a member.
func spareWorkers(r *run) {
	p, f := r.join(r.library), r.fleet("orders", 2)
	for range 4 {
		f.join(p, forever, 0)
	}
	f.leave(f.workers[2])
	f.disband()
}

// mixedFleet forms one fleet from a worker of each library. They must agree on every share. The last one is
// today's also beside the libraries of a release.
func mixedFleet(r *run) {
	f := r.fleet("orders", 23)
	libraries := r.librariesWith(hasFleets)
	for _, l := range append(libraries, r.reference) {
		f.join(r.join(l), forever, 0)
	}
	f.disband()
}
