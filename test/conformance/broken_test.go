package conformance

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dlm/test/conformance/proxy"
)

// bug is planted in a copy of a real library. The scenario must then fail the check.
type bug struct {
	library, name string
	play          func(*run)
	check         check
	edits         []edit
}

// edit replaces text that occurs exactly once in a file of the library.
type edit struct{ file, old, new string }

var bugs = []bug{
	{"python", "lease-from-answer", lateRenewal, safeLeases, []edit{
		{"_session.py", "call.sent + TRUST * result", "_clock.now() + TRUST * result"},
	}},
	{"python", "token-to-any-server", inheritedToken, result, []edit{
		{"_settings.py", "return ca is not None and _is_inherited_ca(ca)", "return True"},
	}},
	{"python", "held-ignores-clock", blockedPastLease(true), safeLeases, []edit{
		{"_hold.py", "elif _clock.now() >= self.until():", "elif False:"},
	}},
	{"python", "clock-stops-in-suspend", suspend, safeLeases, []edit{
		{"_clock.py", "time.CLOCK_BOOTTIME", "time.CLOCK_MONOTONIC"},
	}},
	{"python", "child-releases", fork, safeLeases, []edit{
		{"_hold.py", "            self.released.done = True\n", `            self.released.done = True
            from urllib import request
            url = f"http://{self.owner.cluster.preferred.address}/v1/sessions/close"
            body = '{"session": "%s"}' % self._grant.window.handle
            request.urlopen(request.Request(url, body.encode(), {"Content-Type": "application/json"}))
`},
	}},
	{"python", "repeat-with-new-sequence", eachFault(proxy.Append), exactlyOnce, []edit{
		{"_route.py", "        first_failure = ", "        if '\"append\"' in self._body:\n            return self._finish(error)\n        first_failure = "},
		{"_batch.py", "        call.alone = isinstance(", "        call.sequence, call.on_error = 0, None\n        call.alone = isinstance("},
	}},
	{"python", "expired-ignores-the-mark", expiredAndRevoked, result, []edit{
		{"_attempt.py", `failure.get("expired_unused") is True`, "False"},
	}},
	{"python", "expired-needs-no-mark", expiredAndRefused, result, []edit{
		{"_attempt.py", `failure.get("expired_unused") is True`, "True"},
	}},
	{"python", "expired-needs-one-mark", expiredAndInDoubt, result, []edit{
		{"_tokens.py", "if self._uses.get(token)]", "if False]"},
	}},
	{"python", "release-hides-a-loss", lossInRelease, result, []edit{
		{"_hold.py", "if self._may_have_hit_work(reason):", "if False:"},
	}},
	{"python", "gives-up-a-release", releaseInLongOutage, noLoss, []edit{
		{"_session.py", " or self._awaits_cluster()", ""},
	}},
	{"typescript", "release-hides-a-loss", lossInRelease, result, []edit{
		{"hold.ts", "if (this.#mayHaveHitWork(reason))", "if (false)"},
	}},
	{"typescript", "gives-up-a-release", releaseInLongOutage, noLoss, []edit{
		{"session.ts", " || this.#awaitsCluster()", ""},
	}},
	{"python", "logs-on-its-own-thread", blockedLog, leaseKept, []edit{
		{"_background.py", "_native.start_thread(self._log, ())", "self._log()"},
	}},
	{"python", "second-user-releases", sharedObject, result, []edit{
		{"_users.py", "if self.failure_of(caller):", "if False:"},
		{"_users.py", "return not (hold.in_statement if leaves_block else hold.scoped)", "return True"},
	}},
	{"python", "exit-guesses-its-hold", movedBlocks, safeLeases, []edit{
		{"_lock.py", "block.hold, hold.scoped, hold.in_statement = hold, True, block.statement is not None", "hold.scoped = True"},
		{"_lock.py", "hold.slots_read = bool(hold.slots)", "pass"},
	}},
	{"python", "one-copy-for-an-address", frozenBehindBalancer, noLoss, []edit{
		{"_route.py", "_FEW_COPIES = 3", "_FEW_COPIES = 0"},
	}},
	{"python", "background-still-held", backgroundRelease, safeLeases, []edit{
		{"_hold.py", "self.token != 0 and not self.ended", "(not self.ended or self.request.release_in_background)"},
	}},
	{"python", "background-needs-company", backgroundRelease, noOrphans, []edit{
		{"_batch.py", "self._delay or self.loop.call_later(RELEASE_DELAY, self._send_delayed)", "None"},
	}},
	{"python", "background-never-shares", backgroundShares, result, []edit{
		{"_batch.py", "self._queue.extendleft(reversed(channel.take_delayed()))", "pass"},
	}},
	{"python", "background-sent-once", backgroundFaults, noOrphans, []edit{
		{"_route.py", "        first_failure = ", "        if '\"release\"' in self._body:\n            return self._finish(error)\n        first_failure = "},
		{"_batch.py", "        call.alone = isinstance(", "        call.done = '\"release\"' in call.fields\n        call.on_error = None\n        call.alone = isinstance("},
	}},
	{"python", "background-try-fails", backgroundOvertaken, result, []edit{
		{"_claim.py", `return reason in ("not_acquired", "other_permits")`, "return False"},
	}},
	{"python", "background-close-returns", backgroundClose, noOrphans, []edit{
		{"_backend.py", "self._wind_down(blocks, RELEASE_WAIT)", "self._wind_down(blocks, 0)"},
	}},
	{"asyncio", "background-exit-returns", backgroundExit, noOrphans, []edit{
		{"_backend.py", "RELEASE_WAIT if self._releasing else _IDLE_CLOSE_WAIT", "0"},
	}},
	{"asyncio", "never-gives-up", lostLeader, noOrphans, []edit{
		{"_hold.py", "self.set_timer(self._expiry(), self._give_up)", "pass"},
	}},
	{"asyncio", "loss-as-release", earlyLoss, truthful, []edit{
		{"_claim.py", `elif how != "finished":`, "elif False:"},
	}},
	{"asyncio", "never-cancels", cancellation, noOrphans, []edit{
		{"_claim.py", "elif self._call and self._call.sequence and not self._call.done:", "elif False:"},
	}},
	{"asyncio", "queues-again-after-reset", queueOrder, fairness, []edit{
		{"_route.py", "        first_failure = ", "        if self._path.endswith('poll'):\n            return self._finish(error)\n        first_failure = "},
		{"_batch.py", "# the acquires will tell the waiters why", "\n            [w.screen({'reason': 'already_held'}) for w in list(self.windows)]"},
	}},
	{"python", "late-write-stays-awaited", abandonedWrite, ordered, []edit{
		{"_batch.py", "self.window.unanswered.discard(self.sequence)", "pass"},
	}},
	{"python", "limit-misses-a-pause", missedPause, safeLeases, []edit{
		{"_limit.py", "if sample.sent >= self.sent:", "if False:"},
	}},
	{"python", "limit-misses-a-rollback", forgottenExtend, safeLeases, []edit{
		{"_limit.py", "self.leader != leader", "False"},
	}},
	{"python", "keeps-old-certificate", newCertificate, noLoss, []edit{
		{"_cluster.py", "tls is not self._tls or ", ""},
	}},
	{"python", "keeps-old-address", movedName, noLoss, []edit{
		{"_cluster.py", " or any(server.moved for server in self.servers)", ""},
	}},
	{"python", "reads-any-file", largeFile, oneFile, []edit{
		{"_reader.py", "(first is None or _identity(reply) == _identity(first))", "True"},
	}},
	{"asyncio", "release-drops-appends", func(r *run) { r.start(r.library).drawnLastWrites(1) }, ordered, []edit{
		{"_hold.py", "if self._writer and self.lost:", "if self._writer:"},
		{"aio.py", "if _has_unstarted_write(holder):", "if False:"},
	}},
	{"python", "partition-moves-under-its-work", changingFleet, safeLeases, []edit{
		{"_worker.py", "        run.hold.tell_to_stop()\n", "        run.hold.tell_to_stop()\n        self.release(run.hold)\n"},
	}},
	{"asyncio", "appends-in-reverse", concurrentAppends, ordered, []edit{
		{"_writer.py", "self._queue.append(write)", "self._queue.insert(1, write)"},
		{"_writer.py", "len(writes) >= self._most", "writes"},
	}},

	// These edits are made in the compiler's output, so they use only text that it leaves as it is.
	{"typescript", "expired-needs-one-mark", expiredAndInDoubt, result, []edit{
		{"send.ts", "maybeRemembered().every(", "maybeRemembered().some("},
	}},
	{"typescript", "expired-ignores-the-mark", expiredAndRevoked, result, []edit{
		{"send.ts", "body.expired_unused === true", "false"},
	}},
	{"typescript", "expired-needs-no-mark", expiredAndRefused, result, []edit{
		{"send.ts", "body.expired_unused === true", "true"},
	}},
	{"typescript", "lease-from-answer", lateRenewal, safeLeases, []edit{
		{"session.ts", "lease.until, call.sent + ", "lease.until, now() + "},
	}},
	{"typescript", "held-ignores-clock", blockedPastLease(false), safeLeases, []edit{
		{"hold.ts", "if (this.token && !this.lost && ", "if (false && "},
	}},
	{"typescript", "clock-stops-in-suspend", suspend, safeLeases, []edit{
		{"clock.ts", "return after + jumped;", "return after;"},
	}},
	{"typescript", "repeat-with-new-sequence", eachFault(proxy.Append), exactlyOnce, []edit{
		{"send.ts", "const firstFailure = ", `if (this.#body?.includes('"append"')) throw error; const firstFailure = `},
		{"batch.ts", "call.alone = invalid;", "call.sequence = 0; call.onError = undefined;"},
	}},
	{"typescript", "never-cancels", cancellation, noOrphans, []edit{
		{"claim.ts", "if (this.call.sequence && ", "if (false && "},
	}},
	{"typescript", "close-forgets-losses", outage, truthful, []edit{
		{"session.ts", "holds.length > 0", "false"},
	}},
	{"typescript", "proxy-ends-a-release", refusedRelease, noOrphans, []edit{
		{"send.ts", "status === 413 && ", "status === 404 || "},
		{"claim.ts", "if (status === 200 || status === 410)", "if (true)"},
	}},
	{"typescript", "background-still-held", backgroundRelease, safeLeases, []edit{
		{"lock.ts", "&& !this.#hold.ended", "&& (!this.#hold.ended || this.#hold.request.releaseInBackground)"},
	}},
	{"typescript", "background-needs-company", backgroundRelease, noOrphans, []edit{
		{"batch.ts", "this.#delayed.length === 0", "false"},
	}},
	{"typescript", "background-never-shares", backgroundShares, result, []edit{
		{"batch.ts", `this.kind === "acquires" && !pause`, "false"},
	}},
	{"typescript", "background-sent-once", backgroundFaults, noOrphans, []edit{
		{"send.ts", "const firstFailure = ", `if (this.#body?.includes('"release"')) throw error; const firstFailure = `},
		{"batch.ts", "call.alone = invalid;", `if (call.fields.includes('"release"')) call.drop(); call.onError = undefined;`},
	}},
	{"typescript", "background-try-fails", backgroundOvertaken, result, []edit{
		{"claim.ts", `return reason === "not_acquired" || `, "return "},
	}},
	{"typescript", "background-close-returns", backgroundClose, noOrphans, []edit{
		{"backend.ts", "return this.windDown(", "return void this.windDown("},
	}},
	{"typescript", "background-exit-returns", backgroundExit, noOrphans, []edit{
		{"engine.ts", "EXIT_WAIT : GRACE", "EXIT_WAIT : 0"},
	}},
	{"typescript", "late-write-stays-awaited", abandonedWrite, ordered, []edit{
		{"batch.ts", "this.window.unanswered.delete(this.sequence);", ""},
	}},
	{"typescript", "limit-misses-a-pause", missedPause, safeLeases, []edit{
		{"lease.ts", "renewal.sent < this.sent", "true"},
	}},
	{"typescript", "limit-misses-a-rollback", forgottenExtend, safeLeases, []edit{
		{"session.ts", "limit.leader !== leader", "false"},
	}},
	{"typescript", "keeps-old-certificate", newCertificate, noLoss, []edit{
		{"cluster.ts", "context !== current", "false"},
	}},
	{"typescript", "keeps-old-address", movedName, noLoss, []edit{
		{"server.ts", "address === ip", "true"},
	}},
	{"typescript", "reads-any-file", largeFile, oneFile, []edit{
		{"download.ts", "id ??= found;", ""},
		{"download.ts", "if (found !== id)", "if (false)"},
	}},
	{"typescript", "partition-moves-under-its-work", changingFleet, safeLeases, []edit{
		{"share.ts", "this.effects.stopWork(", "this.effects.release(partition.hold); this.effects.stopWork("},
	}},
	{"typescript", "appends-one-by-one", appendsShare, result, []edit{
		{"writer.ts", "writes.length < this.#mostWrites", "false"},
	}},
	{"typescript", "appends-share-an-offset", func(r *run) { r.start(r.library).drawnCalls(1) }, exactlyOnce, []edit{
		{"writer.ts", "offset += write.data?.length ?? 0;", ""},
	}},
	{"typescript", "release-drops-appends", func(r *run) { r.start(r.library).drawnLastWrites(1) }, ordered, []edit{
		{"hold.ts", "this.#draining = !this.lost && ", "this.#draining = false && "},
	}},
	{"typescript", "releases-one-of-several", severalCancelled, noOrphans, []edit{
		{"claim.ts", "this.#release(part, onReleased);", "part === this.parts[0] ? this.#release(part, onReleased) : onReleased();"},
	}},

	{"java", "reads-any-file", largeFile, oneFile, []edit{
		{"FileStream.java", "answer.getFiles(0).getId() != file.getId()", "false"},
	}},

	// Each of these needs a compilation, so only the long run has them.
	{"go", "lease-from-answer", lateRenewal, safeLeases, []edit{
		{"engine/receive.go", "addSample(clockSample{r.firstSent, ", "addSample(clockSample{now, "},
		{"engine/receive.go", "s.onUnawaitedAnswer(a)", "s.e.addSample(clockSample{now, a.GetStamp()})\ns.onUnawaitedAnswer(a)"},
	}},
	{"go", "expired-ignores-the-mark", expiredAndRevoked, result, []edit{
		{"tokenring.go", "refusal.Unused(err); marked", "refusal.Unused(err); marked && false"},
	}},
	{"go", "expired-believes-any-cluster", expiredAndRefused, result, []edit{
		{"engine/unused.go", "cluster != hex.EncodeToString(e.cluster)", `hex.EncodeToString(e.cluster) == ""`},
	}},
	{"go", "retry-with-new-sequence", eachFault(proxy.Append), exactlyOnce, []edit{
		{"engine/send.go", "	first := !r.sent\n", `	first := !r.sent
	if s := r.s; s != nil && !first && r.kind == kindOther && s.awaited.find(r.sequence) == r {
		s.awaited.remove(r.sequence)
		r.sequence = s.next
		s.next++
		s.awaited.add(r)
	}
`},
	}},
	{"go", "reads-any-file", largeFile, oneFile, []edit{
		{"query.go", "if !f.same.Page(a.GetFiles()[0], f.offset, a.GetData()) {", "if false {"},
	}},
	{"go", "never-cancels", cancellation, noOrphans, []edit{
		{"engine/abandon.go", "if !r.sent {", "if true {"},
	}},
}

// sources has the directory of each library, to which the files of an edit are relative.
var sources = map[string]string{
	"go":         root + "/client",
	"python":     root + "/sdk/python/src/dlm",
	"asyncio":    root + "/sdk/python/src/dlm",
	"java":       root + "/sdk/java/dlm-client/src/main/java/dlm/client/internal",
	"typescript": root + "/sdk/typescript/src",
}

// apply returns the text with the edit made.
func (e edit) apply(t *testing.T, text []byte) []byte {
	if n := bytes.Count(text, []byte(e.old)); n != 1 {
		t.Errorf("%s has %q %d times; fit the planted bug to the library", e.file, e.old, n)
	}
	return bytes.Replace(text, []byte(e.old), []byte(e.new), 1)
}

func TestBugsApply(t *testing.T) {
	for _, b := range allBugs(t) {
		for _, e := range b.edits {
			text, err := os.ReadFile(filepath.Join(sources[b.library], e.file))
			must(t, err)
			e.apply(t, text)
		}
	}
}

// brokenJobs plants the bugs that -run selects, before any lease has to compete with a compiler.
func (s *suite) brokenJobs(t *testing.T) (jobs []job) {
	for _, l := range s.libraries {
		for _, b := range allBugs(t) {
			name := b.library + "/broken-" + b.name
			if b.library != l.name || b.library == "go" && !*long || !isSelected(t, name) {
				continue
			}
			broken := s.plant(t, b)
			broken.capability = l.capability
			jobs = append(jobs, job{name: name, library: broken, play: b.play, want: b.check})
		}
	}
	return jobs
}

// isSelected reports whether -run and -skip admit a subtest. Package testing tells that only by running one.
func isSelected(t *testing.T, name string) (selected bool) {
	t.Run(name+"/selected", func(*testing.T) { selected = true })
	return selected
}

// plant returns the broken library. The checkout stays unchanged.
func (s *suite) plant(t *testing.T, b bug) *library {
	change := func(path string, e edit) {
		text, err := os.ReadFile(path)
		must(t, err)
		must(t, os.WriteFile(path, e.apply(t, text), 0o600))
	}
	if b.library == "typescript" {
		project := copyOf(t, s.nodeProject)
		for _, e := range b.edits {
			change(filepath.Join(project, "node_modules/dlm-client/dist", strings.TrimSuffix(e.file, ".ts")+".js"), e)
		}
		return nodeLibrary(t, project)
	}
	dir, overlay := copyOf(t, sources[b.library]), map[string]string{}
	for _, e := range b.edits {
		change(filepath.Join(dir, e.file), e)
		overlay[absolute(t, filepath.Join(sources[b.library], e.file))] = filepath.Join(dir, e.file)
	}
	if b.library == "java" {
		return s.patchedJava(t, slices.Collect(maps.Values(overlay)))
	}
	if b.library != "go" {
		return pythonLibrary(t, b.library, dir)
	}
	content, err := json.Marshal(map[string]any{"Replace": overlay})
	must(t, err)
	must(t, os.WriteFile(dir+".json", content, 0o600))
	return goLibrary(t, root, "-overlay", dir+".json")
}
