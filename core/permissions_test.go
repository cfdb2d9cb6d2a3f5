package core

import (
	"cmp"
	"fmt"
	"runtime"
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

const someRights = `# who may do what
@deploy = ci "Bob Smith"  spiffe://example.org/deployer
@deploy   acquire,append  deploy/* "a name"
alice     operate
carol     share,revoke    pool/*   # and nothing else
*         read            public/*
ci        acquire         public/ci
`

func TestRightsText(t *testing.T) {
	table, bad := parsePermissions("\ufeff" + strings.ReplaceAll(someRights, "\n", "\r\n"))
	if bad != "" {
		t.Fatal(bad)
	}
	all := func(prefix string) need { return need{verb: verbRead, name: prefix, prefix: true} }
	for _, c := range []struct {
		who  string
		need need
		line int
	}{
		{"ci", need{verb: verbAcquire, name: "deploy/web"}, 3},
		{"Bob Smith", need{verb: verbShare, name: "a name"}, 3},
		{"Bob Smith", need{verb: verbShare, name: "a name/x"}, 0},
		{"spiffe://example.org/deployer", need{verb: verbAppend, name: "deploy/log"}, 3},
		{"ci", need{verb: verbAcquire, name: "deploy"}, 0},
		{"ci", need{verb: verbRevoke, name: "deploy/web"}, 0},
		{"ci", need{verb: verbOperate}, 0},
		{"ci", all("deploy/"), 3},
		{"ci", all("deploy/web"), 3},
		{"ci", all("dep"), 0},
		{"ci", all(""), 0},
		{"ci", all("a name"), 0},
		{"ci", need{verb: verbRead, name: "public/x"}, 6},
		{"ci", need{verb: verbAcquire, name: "public/ci"}, 7},
		{"alice", need{verb: verbOperate}, 4},
		{"alice", all(""), 4},
		{"alice", need{verb: verbRevoke, prefix: true}, 4},
		{"alice", need{verb: verbAcquire, name: "deploy/web"}, 0},
		{"carol", need{verb: verbShare, name: "pool/1"}, 5},
		{"carol", need{verb: verbAcquire, name: "pool/1"}, 0},
		{"carol", need{verb: verbRevoke, prefix: true}, 0},
		{"stranger", need{verb: verbRead, name: "public/x"}, 6},
		{"stranger", need{verb: verbShare, name: "public/x"}, 0},
		{"@deploy", need{verb: verbAcquire, name: "deploy/web"}, 0},
		{"", need{verb: verbRead, name: "public/x"}, 0},
	} {
		if line := table.allowingLine(c.who, c.need); line != c.line {
			t.Errorf("%q, %+v: line %d decides, want %d", c.who, c.need, line, c.line)
		}
	}
	for text, want := range map[string]string{
		"alice":                          "line 1: missing permission for alice",
		"\nalice fly *":                  `line 2: unknown permission "fly"`,
		"alice acquire":                  "list locks or files",
		"alice operate x":                "takes no names",
		"alice acquire, read *":          `unknown permission ""`,
		"@ops operate":                   "undefined role @ops",
		"ops = alice":                    "must start with @",
		"@a = @b":                        "not @b",
		"@a = *":                         "not *",
		`alice acquire "open`:            "unterminated quote",
		"@empty =\n@empty operate":       "",
		"# nothing but a comment\n\n \t": "",
	} {
		if _, bad := parsePermissions(text); !strings.Contains(bad, want) || (want == "") != (bad == "") {
			t.Errorf("%q: %q, want %q", text, bad, want)
		}
	}
}

// people is a cluster in which each has a session of his own.
type people struct {
	*testing.T
	c        *Core
	sessions map[string]uint64
	sequence uint64
	version  uint64 // of the entries; 0 = the newest
}

func (p *people) apply(who string, r *dlmv1.Request) *dlmv1.Answer {
	p.Helper()
	index := p.c.Index() + 1
	out := p.c.Replay(index, &dlmv1.Batch{Version: cmp.Or(p.version, NewestVersion), Stamp: index, Requests: []*dlmv1.Request{r}, Callers: []string{who}})
	if err := p.c.Check(); err != nil {
		p.Fatal(err)
	}
	again, err := Restore(p.c.Snapshot())
	if err != nil || again.Hash() != p.c.Hash() {
		p.Fatalf("its snapshot is another state: %v", err)
	}
	for _, a := range out.Answers {
		if a.GetSequence() == r.GetSequence() && a.GetSession() == r.GetSession() || r.GetSession() == 0 {
			return a
		}
	}
	return nil
}

func (p *people) open(who string) dlmv1.Reason {
	p.Helper()
	p.sequence++
	a := p.apply(who, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: fmt.Appendf(nil, "%016d", p.sequence)}}})
	if a.GetReason() == dlmv1.Reason_REASON_OK {
		p.sessions[who] = a.GetSession()
	}
	return a.GetReason()
}

// ask makes a request of who, in the name of a session that may be another's.
func (p *people) ask(who, of string, r *dlmv1.Request) *dlmv1.Answer {
	p.Helper()
	p.sequence++
	r.Session, r.Instance, r.Sequence = p.sessions[of], 1, p.sequence
	return p.apply(who, r)
}

func (p *people) expect(a *dlmv1.Answer, want dlmv1.Reason) *dlmv1.Answer {
	p.Helper()
	if a.GetReason() != want {
		p.Errorf("answered %v (%s), want %v", a.GetReason(), a.GetDetail(), want)
	}
	return a
}

func setRightsTo(version uint64, text string) *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_SetRights{SetRights: &dlmv1.SetRights{Rights: &dlmv1.Rights{Version: version, Text: text}}}}
}

func acquireOf(lock string) *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: &dlmv1.Acquire{Lock: lock}}}
}

// Rights change while some hold, and some wait. Whoever has lost his keeps what he holds, and can give it back; he gets nothing more.
func TestRights(t *testing.T) {
	c, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	const ok, denied = dlmv1.Reason_REASON_OK, dlmv1.Reason_REASON_DENIED
	p := &people{T: t, c: c, sessions: map[string]uint64{}}
	for _, who := range []string{"alice", "ci", "bob", "dora", ""} {
		if got := p.open(who); got != ok {
			t.Fatalf("%q opens a session: %v", who, got)
		}
	}
	token := p.expect(p.ask("bob", "bob", acquireOf("x")), ok).GetToken()
	waits := map[string]uint64{}
	for _, who := range []string{"dora", "ci", ""} { // dora first
		if a := p.ask(who, who, acquireOf("x")); a != nil {
			t.Fatalf("%q does not wait: %v", who, a)
		}
		waits[who] = p.sequence
	}

	p.expect(p.ask("", "", setRightsTo(0, "alice operate")), denied)
	p.expect(p.ask("bob", "bob", setRightsTo(0, "alice operate")), denied)
	p.expect(p.ask("alice", "alice", setRightsTo(0, "alice fly")), dlmv1.Reason_REASON_INVALID)
	if c.Rights() != nil {
		t.Fatal("there are rights already")
	}
	p.expect(p.ask("alice", "alice", setRightsTo(0, "alice operate\nci acquire x")), ok)
	p.expect(p.ask("alice", "alice", setRightsTo(0, "alice operate")), dlmv1.Reason_REASON_NOT_FOUND)
	p.expect(p.ask("ci", "ci", setRightsTo(1, "ci operate")), denied)

	p.expect(p.ask("bob", "bob", &dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}}), ok)
	p.expect(p.ask("bob", "bob", acquireOf("y")), denied)
	p.expect(p.ask("ci", "bob", &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: "x", Token: token}}}), denied)
	if got := p.open("bob"); got != denied {
		t.Errorf("who has no right opens a session: %v", got)
	}
	info := c.Read(&dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "x"}}}).GetLock()
	if len(info.GetWaiters()) != 1 || info.GetWaiters()[0].GetWho() != "ci" || info.GetHolders()[0].GetWho() != "bob" {
		t.Errorf("the lock is %v", info)
	}
	p.expect(p.ask("bob", "bob", &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: "x", Token: token}}}), ok)
	info = c.Read(&dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "x"}}}).GetLock()
	if len(info.GetHolders()) != 1 || info.GetHolders()[0].GetWho() != "ci" {
		t.Errorf("after the release the lock is %v", info)
	}
	p.expect(p.ask("bob", "bob", &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}}), ok)

	for who, want := range map[string]dlmv1.Reason{"alice": ok, "ci": ok, "bob": denied, "": denied} {
		r := &dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "x"}}}
		if got := c.DeniedRead(who, r).GetReason(); got != want {
			t.Errorf("%q reads the lock: %v, want %v", who, got, want)
		}
	}
	test := func(who, whom, verb string) *dlmv1.ReadAnswer {
		return c.DeniedRead(who, &dlmv1.Read{Op: &dlmv1.Read_GetRights{GetRights: &dlmv1.GetRights{Who: whom, Verb: verb, Name: "x"}}})
	}
	if a := test("alice", "ci", "acquire"); !a.GetAllowed() || a.GetLine() != 2 || a.GetWho() != "ci" {
		t.Errorf("an operator asks about ci: %v", a)
	}
	if a := test("bob", "", "acquire"); a.GetReason() != ok || a.GetAllowed() || a.GetWho() != "bob" {
		t.Errorf("bob asks about himself: %v", a)
	}
	for _, a := range []*dlmv1.ReadAnswer{test("bob", "ci", "acquire"), test("bob", "", "")} {
		if a.GetReason() != denied || a.GetRights() != nil {
			t.Errorf("bob asks about others: %v", a)
		}
	}
	restored, err := Reborn(c.Backup(), Rebirth{ClusterID: [16]byte{1}})
	if err != nil || restored.Rights().GetText() != c.Rights().GetText() {
		t.Errorf("restored: %v, %v", restored.Rights(), err)
	}
}

// Those who are granted locks because others have lost their rights get their tokens in an order that a snapshot keeps.
func TestRightsGrantInOrderOfNames(t *testing.T) {
	c, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	p := &people{T: t, c: c, sessions: map[string]uint64{}}
	shared := func(lock string) *dlmv1.Request {
		return &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: &dlmv1.Acquire{Lock: lock, Mode: dlmv1.Mode_MODE_SHARED}}}
	}
	for _, who := range []string{"alice", "bob", "ci"} {
		p.open(who)
	}
	for _, lock := range []string{"b", "c", "a"} {
		p.expect(p.ask("alice", "alice", shared(lock)), dlmv1.Reason_REASON_OK)
		if p.ask("bob", "bob", acquireOf(lock)) != nil || p.ask("ci", "ci", shared(lock)) != nil {
			t.Fatalf("nobody waits for %q", lock)
		}
	}
	p.expect(p.ask("alice", "alice", setRightsTo(0, "alice operate\nci share *")), dlmv1.Reason_REASON_OK)
	last := uint64(0)
	for _, lock := range []string{"a", "b", "c"} {
		holders := c.Read(&dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: lock}}}).GetLock().GetHolders()
		if len(holders) != 2 || holders[1].GetWho() != "ci" || holders[1].GetToken() <= last {
			t.Fatalf("%q is held by %v, and the last token was %d", lock, holders, last)
		}
		last = holders[1].GetToken()
	}
}

// Who has lost the right to a lock is not granted it when others before him in the queue have lost theirs too.
func TestRightsEndAllWaits(t *testing.T) {
	c, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	p := &people{T: t, c: c, sessions: map[string]uint64{}}
	for _, who := range []string{"alice", "bob", "ci"} {
		p.open(who)
	}
	shared := &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: &dlmv1.Acquire{Lock: "a", Mode: dlmv1.Mode_MODE_SHARED}}}
	p.expect(p.ask("alice", "alice", shared), dlmv1.Reason_REASON_OK)
	if p.ask("bob", "bob", acquireOf("a")) != nil || p.ask("ci", "ci", shared) != nil {
		t.Fatal("nobody waits")
	}
	last := c.LastToken()
	p.expect(p.ask("alice", "alice", setRightsTo(0, "alice operate")), dlmv1.Reason_REASON_OK)
	l := c.Read(&dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "a"}}}).GetLock()
	if len(l.GetHolders()) != 1 || len(l.GetWaiters()) > 0 || c.LastToken() != last {
		t.Errorf("token %d was the last one, now it is %d: %v", last, c.LastToken(), l)
	}
}

// Parsing allocates, and a decision visits, an amount linear in the text, whatever its shape.
func TestRightsCostIsLinear(t *testing.T) {
	repeat := func(n int, format string) string {
		var b strings.Builder
		for i := range n {
			b.WriteString(strings.ReplaceAll(format, "N", fmt.Sprint(i)))
		}
		return b.String()
	}
	const n = 1000
	for name, text := range map[string]string{
		"a large role with many lines":   "@r =" + repeat(n, " cN") + repeat(n, "\n@r acquire,append N/*"),
		"a large role with many quotas":  "@r =" + repeat(n, " cN") + repeat(n, "\n@r quota locks=1N"),
		"many clients, many lines for *": repeat(n, "cN read a\n* read N\n"),
		"a role defined line by line":    repeat(2*n, "@r = cN\n") + "@r read a",
		"one member again and again":     repeat(n, "@r = c0\n@s = c0\n@r read N\n"),
		"a client with many roles":       repeat(n, "@N = c0\n@N read N\n"),
		"one right again and again":      "c0 read" + repeat(n, ",read") + repeat(n, " N"),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		table, bad := parsePermissions(text)
		runtime.ReadMemStats(&after)
		if bad != "" {
			t.Fatal(name, bad)
		}
		if perByte := int(after.TotalAlloc-before.TotalAlloc) / len(text); perByte > 100 {
			t.Errorf("%s: parsing allocates %d bytes for each byte of text", name, perByte)
		}
		c0, patterns := table.clients["c0"], 0
		for _, s := range append(c0.roles, &c0.subject, &table.everybody) {
			for _, r := range s.rules {
				patterns += len(r.patterns)
			}
		}
		if patterns > len(text) {
			t.Errorf("%s: a decision may compare %d patterns, for %d bytes of text", name, patterns, len(text))
		}
	}
}

// The first line decides, whether it names the client, one of its roles or everybody.
func TestFirstLineDecides(t *testing.T) {
	for _, order := range [][3]string{{"ci", "@r", "*"}, {"ci", "*", "@r"}, {"@r", "ci", "*"}, {"@r", "*", "ci"}, {"*", "ci", "@r"}, {"*", "@r", "ci"}} {
		text := ""
		for _, who := range order {
			text += fmt.Sprintf("%s read a\n%[1]s quota locks=5\n", who)
		}
		table, bad := parsePermissions(text + "@r = ci")
		if rule, quota := table.allowingLine("ci", need{verb: verbRead, name: "a"}), table.quotaOf("ci").locks.line; rule != 1 || quota != 2 {
			t.Errorf("%v: lines %d and %d decide, want 1 and 2 %s", order, rule, quota, bad)
		}
	}
}
