package core

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
	_ "dlm/test/kit/seeded"
)

// tenants is a model of who owns what. It judges by answers and reads alone, and shares no decision
// with the lock table. Callers try everything, in their own sessions and in those of others.
type tenants struct {
	*rapid.T
	c      *Core
	now    uint64
	serial uint64

	restricted, quotas bool
	withdrawn          map[string]bool // by caller
	rightsVersion      uint64

	sessions []*tenantSession
	creator  map[string]string // by lock: the name that was granted it last
}

type tenantSession struct {
	id, instance, sequence uint64
	credential             string
	operator               bool
	holds                  map[string]uint64
}

const (
	tenantLocks    = 3 // the quota
	tenantSessions = 5 // the cluster's limit
)

func byToken(name, token string) string {
	return name + permission.CallerSeparator + TokenHash(token)[:permission.TokenIDDigits]
}

var tenantCallers = []string{"", "root", byToken("root", "r"), "ci", byToken("ci", "old"), byToken("ci", "new"), "bob"}

func (m *tenants) apply(caller string, r *dlmv1.Request) *dlmv1.Answer {
	early := m.c.Denied(caller, r)
	out := m.c.Replay(m.c.Index()+1, &dlmv1.Batch{Version: NewestVersion, Stamp: m.now, Requests: []*dlmv1.Request{r}, Callers: []string{caller}})
	for _, a := range slices.Backward(out.Answers) {
		if a.GetSequence() == r.GetSequence() && (r.GetSession() == 0 || a.GetSession() == r.GetSession()) {
			if early != nil && a.GetReason() == dlmv1.Reason_REASON_OK {
				m.Fatalf("%q is refused before the log, and the log accepts %v", caller, r)
			}
			return a
		}
	}
	return nil
}

func (m *tenants) newKey(prefix string) []byte {
	m.serial++
	key := binary.BigEndian.AppendUint64(make([]byte, 8), m.serial)
	copy(key, prefix)
	return key
}

func (m *tenants) mayOperate(caller string) bool {
	if !m.restricted {
		return permission.TokenIDOf(caller) == ""
	}
	return !m.withdrawn[caller] && permission.ClientName(caller) == "root"
}

func (m *tenants) owns(caller string, s *tenantSession) bool {
	if m.withdrawn[caller] {
		return caller == s.credential
	}
	return permission.ClientName(caller) == permission.ClientName(s.credential) || !m.restricted && !m.quotas
}

func (m *tenants) caller() string {
	caller := rapid.SampledFrom(tenantCallers).Draw(m.T, "caller")
	if m.rightsVersion == 0 { // no token is known yet
		return permission.ClientName(caller)
	}
	return caller
}

// open checks that an operator gets a session unless its own credential has used up the reserve, and
// that nobody else exceeds the limit.
func (m *tenants) open(caller string, operator bool) *tenantSession {
	op := &dlmv1.Open{Key: m.newKey(""), TtlNanos: uint64(time.Minute)}
	if operator {
		op = &dlmv1.Open{Key: m.newKey(dlmv1.OperatorKey), Label: "operator: longer than the limit"}
	}
	own := 0
	for _, s := range m.sessions {
		if s.operator && s.credential == caller {
			own++
		}
	}
	a := m.apply(caller, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: op}})
	ok, reserved := a.GetReason() == dlmv1.Reason_REASON_OK, operator && m.mayOperate(caller) && own < 16
	if reserved && (!ok || a.GetTtlNanos() != uint64(30*time.Second)) || ok && !reserved && (len(m.sessions) >= tenantSessions || m.withdrawn[caller]) {
		m.Fatalf("%q with %d operator sessions opens %v beside %d sessions: %v", caller, own, op, len(m.sessions), a)
	}
	if !ok {
		return nil
	}
	s := &tenantSession{id: a.GetSession(), instance: 1, credential: caller, operator: operator, holds: map[string]uint64{}}
	m.sessions = append(m.sessions, s)
	return s
}

// act sends a request, and checks that only the owner gets through.
func (m *tenants) act(caller string, s *tenantSession, r *dlmv1.Request) (done bool, a *dlmv1.Answer) {
	r.Session = s.id
	if r.GetAttach() == nil {
		s.sequence++
		r.Instance, r.Sequence, r.Watermark = s.instance, s.sequence, s.sequence
	}
	owns := m.owns(caller, s)
	a = m.apply(caller, r)
	denied := a.GetReason() == dlmv1.Reason_REASON_DENIED
	keeps := r.GetKeepAlive() != nil || r.GetRelease() != nil || r.GetRenew() != nil || r.GetClose() != nil || r.GetAttach() != nil
	if !denied && (!owns || m.withdrawn[caller] && !keeps) || denied && owns && keeps {
		m.Fatalf("%q (withdrawn: %v) sends %v in the session of %q: %v", caller, m.withdrawn[caller], r, s.credential, a)
	}
	if owns && !m.withdrawn[caller] && (r.GetAttach() != nil || permission.ClientName(caller) == permission.ClientName(s.credential)) {
		s.credential = caller
	}
	return a != nil && a.GetReason() == dlmv1.Reason_REASON_OK, a
}

func (m *tenants) pick() (string, *tenantSession) {
	if len(m.sessions) == 0 {
		m.Skip("no session")
	}
	s := rapid.SampledFrom(m.sessions).Draw(m.T, "session")
	if rapid.Bool().Draw(m.T, "own") {
		return s.credential, s
	}
	return m.caller(), s
}

// setRights changes the rights as an operator does, whatever the others have done.
func (m *tenants) setRights() {
	restricted, quotas := m.restricted || rapid.Bool().Draw(m.T, "restrict"), rapid.IntRange(0, 3).Draw(m.T, "quotas") > 0
	withdrawn, text := map[string]bool{}, ""
	for _, t := range [][2]string{{"root", "r"}, {"ci", "old"}, {"ci", "new"}} {
		text += fmt.Sprintf("\n%s token %s", t[0], TokenHash(t[1]))
		if rapid.IntRange(0, 2).Draw(m.T, "withdraw") == 0 {
			withdrawn[byToken(t[0], t[1])], text = true, text+" withdrawn"
		}
	}
	if restricted {
		text += "\nroot operate\n* acquire,revoke *"
	}
	if quotas {
		text += fmt.Sprintf("\n* quota locks=%d sessions=3", tenantLocks)
	}
	s := m.open("root", true)
	if s == nil {
		return // its own reserve is used up
	}
	if done, a := m.act("root", s, setRightsTo(m.rightsVersion, text)); !done {
		m.Fatalf("the operator cannot set %q: %v", text, a)
	}
	m.act("root", s, &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}})
	if !m.restricted && !m.quotas { // sessions may have changed hands
		clear(m.creator)
	}
	m.restricted, m.quotas, m.withdrawn, m.rightsVersion = restricted, quotas, withdrawn, m.rightsVersion+1
}

// acquire takes new locks. Whatever their client leaves of them in the table counts for its quota.
func (m *tenants) acquire(caller string, s *tenantSession) {
	lock := func() string { m.serial++; return fmt.Sprint(m.serial) }
	op := &dlmv1.Acquire{Lock: lock(), LockDelayNanos: uint64(time.Hour), HoldLimitNanos: uint64(rapid.IntRange(0, 1).Draw(m.T, "limit"))}
	if rapid.IntRange(0, 3).Draw(m.T, "together") == 0 {
		op.Also = []string{lock()}
	}
	done, a := m.act(caller, s, &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: op}})
	if !done {
		return
	}
	s.holds[op.Lock] = a.GetToken()
	name, has := permission.ClientName(caller), 0
	for _, lock := range append(op.Also, op.Lock) {
		m.creator[lock] = name
	}
	for _, l := range m.c.Read(&dlmv1.Read{Op: &dlmv1.Read_ListLocks{ListLocks: &dlmv1.ListLocks{}}}).GetLocks() {
		if m.creator[l.GetLock()] == name {
			has++
		}
	}
	if s.operator || m.quotas && name != "" && has > tenantLocks {
		m.Fatalf("%q acquires (in an operator session: %v), and occupies %d locks", caller, s.operator, has)
	}
}

func (m *tenants) use() {
	caller, s := m.pick()
	var lock string
	for name := range s.holds {
		lock = max(lock, name)
	}
	r := &dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}}
	switch kind := rapid.IntRange(0, 9).Draw(m.T, "kind"); {
	case kind < 4:
		m.acquire(caller, s)
		return
	case kind == 4:
		r.Op = &dlmv1.Request_Attach{Attach: &dlmv1.Attach{Key: m.newKey(""), Replaces: s.instance}}
	case kind == 5:
		r.Op = &dlmv1.Request_Close{Close: &dlmv1.Close{}}
	case lock == "":
	case kind == 6:
		r.Op = &dlmv1.Request_SetValue{SetValue: &dlmv1.SetValue{Lock: lock, Token: s.holds[lock]}}
	case kind == 7:
		r.Op = &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: lock, Token: s.holds[lock]}}
	case kind == 8:
		r.Op = &dlmv1.Request_Revoke{Revoke: &dlmv1.Revoke{Lock: lock, Now: true}}
	}
	if done, a := m.act(caller, s, r); done && r.GetAttach() != nil {
		s.instance = a.GetInstance()
	}
}

// settle forgets the sessions that have ended, and goes on from a snapshot.
func (m *tenants) settle() {
	m.c.Apply(m.c.Index()+1, m.now, nil)
	m.sessions = slices.DeleteFunc(m.sessions, func(s *tenantSession) bool { _, ok := m.c.SessionInstance(s.id); return !ok })
	again, err := Restore(m.c.Snapshot())
	if err != nil || again.Hash() != m.c.Hash() || m.c.Check() != nil {
		m.Fatalf("the snapshot: %v; the state: %v", err, m.c.Check())
	}
	m.c = again
}

func TestOwnershipModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, err := New(Config{Limits: &dlmv1.Limits{
			Sessions: tenantSessions, TextBytes: 1, MinTtlNanos: uint64(time.Minute), DefaultTtlNanos: uint64(time.Hour),
		}})
		if err != nil {
			t.Fatal(err)
		}
		m := &tenants{T: t, c: c, creator: map[string]string{}}
		for range 150 {
			switch step := rapid.IntRange(0, 19).Draw(t, "step"); {
			case step < 12 && len(m.sessions) > 0:
				m.use()
			case step < 15:
				m.open(m.caller(), step == 14)
			case step == 15:
				for caller, n := m.caller(), rapid.SampledFrom([]int{1, 1, 18}).Draw(t, "leaked"); n > 0; n-- {
					m.open(caller, true)
				}
			case step < 18:
				m.setRights()
			default:
				m.now += uint64(rapid.SampledFrom([]time.Duration{time.Second, 31 * time.Second}).Draw(t, "pause"))
			}
			m.settle()
		}
	})
}

// Withdrawing never fails for lack of space, and rights are parsed only for an operator.
func TestFullRights(t *testing.T) {
	c, _ := New(Config{})
	p := &people{T: t, c: c, sessions: map[string]uint64{}}
	p.open("alice")
	p.open("ci")
	line := "ci token " + TokenHash("x")
	head := "alice operate\n#"
	head += strings.Repeat("-", maxPermissionsBytes-len(head)-len(line)-1) + "\n"
	p.expect(p.ask("alice", "alice", setRightsTo(0, head+line)), dlmv1.Reason_REASON_OK)
	p.expect(p.ask("alice", "alice", setRightsTo(1, head+line+" ")), dlmv1.Reason_REASON_INVALID)
	p.expect(p.ask("alice", "alice", setRightsTo(1, head+line+" withdrawn")), dlmv1.Reason_REASON_OK)
	p.expect(p.ask("ci", "ci", setRightsTo(2, "no syntax")), dlmv1.Reason_REASON_DENIED)
}
