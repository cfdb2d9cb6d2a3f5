package conformance

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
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
		{"_hold.py", "reply.sent + _TRUST", "_clock.now() + _TRUST"},
	}},
	{"python", "held-ignores-clock", blockedPastLease(true), safeLeases, []edit{
		{"_hold.py", "elif _clock.now() >= self._until:", "elif False:"},
	}},
	{"python", "clock-stops-in-suspend", suspend, safeLeases, []edit{
		{"_clock.py", "time.CLOCK_BOOTTIME", "time.CLOCK_MONOTONIC"},
	}},
	{"python", "child-releases", fork, safeLeases, []edit{
		{"_hold.py", "        ended, self._ended = self._ended, True\n", `        ended, self._ended = self._ended, True
        if self.cluster.background.inherited() and not ended:
            from urllib import request
            url, body = f"http://{self.cluster.preferred.address}/v1/sessions/close", '{"session": "%s"}' % self._session.handle
            request.urlopen(request.Request(url, body.encode(), {"Content-Type": "application/json"}))
`},
	}},
	{"python", "append-without-sequence", eachFault(proxy.Append), exactlyOnce, []edit{
		{"_hold.py", `fields["sequence"] = await self._number(self._session)`, "pass"},
	}},
	{"asyncio", "cancel-without-close", cancellation, noOrphans, []edit{
		{"_hold.py", "if session is None or ", "if session is None or not self.token or "},
	}},
	{"asyncio", "queues-again-after-reset", queueOrder, fairness, []edit{
		{"_cluster.py", "raise _connection_error(e) from e", `return Reply(410, {"message": "", "reason": "session_expired"}, sent, "")`},
		{"_hold.py", "                if _clock.now() >= give_up:\n", `                await self._call(session, "/v1/sessions/close", {}, math.inf)
                if _clock.now() >= give_up:
`},
	}},

	// These edits are made in the compiler's output, so they use only text that it leaves as it is.
	{"typescript", "lease-from-answer", lateRenewal, safeLeases, []edit{
		{"hold.ts", "reply.sent + TRUST", `require("./clock").now() + TRUST`},
	}},
	{"typescript", "held-ignores-clock", blockedPastLease(false), safeLeases, []edit{
		{"hold.ts", "if (this.token && !this.#loss && ", "if (false && "},
	}},
	{"typescript", "clock-stops-in-suspend", suspend, safeLeases, []edit{
		{"clock.ts", "return after + jumped;", "return after;"},
	}},
	{"typescript", "append-without-sequence", eachFault(proxy.Append), exactlyOnce, []edit{
		{"hold.ts", "base64, sequence: await session.number(signal)", "base64"},
	}},
	{"typescript", "cancel-without-close", cancellation, noOrphans, []edit{
		{"hold.ts", "void this.end();", ""},
	}},

	// Each of these needs a compilation, so only the long run has them.
	{"go", "lease-from-answer", lateRenewal, safeLeases, []edit{
		{"engine/receive.go", "sight(mark{r.firstSent, ", "sight(mark{now, "},
		{"engine/receive.go", "s.onFormer(a)", "s.e.sight(mark{now, a.GetStamp()})\ns.onFormer(a)"},
	}},
	{"go", "retry-with-new-sequence", eachFault(proxy.Append), exactlyOnce, []edit{
		{"engine/send.go", "	first := !r.sent\n", `	first := !r.sent
	if s := r.s; s != nil && !first && r.kind == kindOther && s.open.find(r.sequence) == r {
		s.open.remove(r.sequence)
		r.sequence = s.next
		s.next++
		s.open.add(r)
	}
`},
	}},
	{"go", "never-cancels", cancellation, noOrphans, []edit{
		{"engine/locks.go", "	if !r.sent {\n		s.remove(r)", "	if true {\n		s.remove(r)"},
	}},
}

// sources has the directory of each library, to which the files of an edit are relative.
var sources = map[string]string{
	"go":         root + "/client",
	"python":     root + "/sdk/python/src/dlm",
	"asyncio":    root + "/sdk/python/src/dlm",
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
	for _, b := range bugs {
		for _, e := range b.edits {
			text, err := os.ReadFile(filepath.Join(sources[b.library], e.file))
			must(t, err)
			e.apply(t, text)
		}
	}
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
	if b.library != "go" {
		return pythonLibrary(t, b.library, dir)
	}
	content, err := json.Marshal(map[string]any{"Replace": overlay})
	must(t, err)
	must(t, os.WriteFile(dir+".json", content, 0o600))
	return goLibrary(t, "-overlay", dir+".json")
}
