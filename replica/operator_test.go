package replica_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica"
)

func setRights(session, sequence uint64, text string) *dlmv1.Request {
	op := &dlmv1.SetRights{Rights: &dlmv1.Rights{Text: text}}
	return &dlmv1.Request{Session: session, Instance: 1, Sequence: sequence, Op: &dlmv1.Request_SetRights{SetRights: op}}
}

func setLimits(session, sequence uint64) *dlmv1.Request {
	op := &dlmv1.SetLimits{Limits: &dlmv1.Limits{Files: 100 + sequence}}
	return &dlmv1.Request{Session: session, Instance: 1, Sequence: sequence, Op: &dlmv1.Request_SetLimits{SetLimits: op}}
}

func getRights(who, verb string) *dlmv1.Read {
	return &dlmv1.Read{Id: 1, Op: &dlmv1.Read_GetRights{GetRights: &dlmv1.GetRights{Who: who, Verb: verb}}}
}

// openAs opens a session of a certificate, on a new connection to a member.
func (g *group) openAs(who string, member, conn uint64) uint64 {
	g.t.Helper()
	g.member(member).node.Connect(g.now, conn)
	g.member(member).node.Knows(conn, who)
	open := &dlmv1.Open{Key: make16(byte(conn)), TtlNanos: uint64(time.Hour)}
	return g.call(member, conn, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: open}}).GetSession()
}

func TestOnlyOneCertificateOperatesWithoutRules(t *testing.T) {
	const root, cron = 1, 2
	for _, version := range []uint64{core.Version11, core.Version12} {
		m := newMember(t, replica.Config{Operator: "root", BatchVersion: version})
		sessions := map[uint64]uint64{}
		for conn, who := range map[uint64]string{root: "root", cron: "cron"} {
			m.node.Connect(m.now, conn)
			m.node.Knows(conn, who)
			open := &dlmv1.Open{Key: make16(byte(conn))}
			sessions[conn] = m.call(conn, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: open}}).GetSession()
		}
		if a := m.call(cron, acquire(sessions[cron], 1, "job")); a.GetToken() == 0 {
			t.Errorf("version %d: another certificate takes no lock: %v", version, a)
		}
		open := version < core.Version12
		limits := m.call(cron, setLimits(sessions[cron], 2))
		for what, allowed := range map[string]bool{
			"sets limits":     limits.GetReason() == dlmv1.Reason_REASON_OK,
			"reads the rules": m.read(cron, getRights("", "")).GetReason() == dlmv1.Reason_REASON_OK,
			"tests another":   m.read(cron, getRights("root", "operate")).GetAllowed(),
			"passes its test": m.read(cron, getRights("", "operate")).GetAllowed(),
			"passes root's":   m.read(root, getRights("cron", "operate")).GetAllowed(),
		} {
			if allowed != open {
				t.Errorf("version %d: it %s: %v", version, what, allowed)
			}
		}
		// A client would repeat a denial without an index, and take one without a lease for a foreign session.
		isFinal := limits.GetIndex() != 0 && limits.GetSessionDeadline() != 0
		if !open && (!isFinal || !strings.Contains(limits.GetDetail(), "DLM_SERVER_OPERATOR")) {
			t.Errorf("the denial is %v", limits)
		}
		if a := m.call(root, setRights(sessions[root], 1, "root operate\ncron operate\n")); a.GetReason() != dlmv1.Reason_REASON_OK {
			t.Fatalf("version %d: the operator sets no rules: %v", version, a)
		}
		if a := m.call(cron, setLimits(sessions[cron], 3)); a.GetReason() != dlmv1.Reason_REASON_OK {
			t.Errorf("version %d: the setting overrides a rule: %v", version, a)
		}
	}
}

// Members are cut off and crash, while one client operates at whichever of them claims to lead, and the
// operator grants it that at some point. Nothing of the client takes effect before the rule, and no denial
// contradicts a success that the client has heard of before it asked.
func TestDrawnOperators(t *testing.T) {
	var denials, successes int
	for seed := range uint64(12) {
		rng := rand.New(rand.NewPCG(seed, 0))
		g := newGroup(t, 3, replica.Config{Operator: "root"})
		first := g.leader()
		g.advance(2 * time.Second)
		session, rootSession := g.openAs("cron", first, 1), g.openAs("root", first, 2)

		type attempt struct {
			at           *member
			conn         uint64
			afterSuccess bool
		}
		var attempts []attempt
		succeeded := false
		for step := range uint64(60) {
			switch id := 1 + rng.Uint64N(3); rng.IntN(8) {
			case 0:
				clear(g.cut)
				g.cut[g.leader()] = true
			case 1:
				clear(g.cut)
				g.crash(id)
				g.restart(id)
			}
			for _, m := range g.members {
				if !m.node.Leading() {
					continue
				}
				conn := uint64(10 + 2*len(attempts))
				ask := func(conn uint64, who string, r *dlmv1.Request) {
					m.node.Connect(g.now, conn)
					m.node.Knows(conn, who)
					m.node.Receive(g.now, conn, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{r}})
				}
				ask(conn, "cron", setLimits(session, 2+step))
				attempts = append(attempts, attempt{m, conn, succeeded})
				if step > 10+2*seed {
					ask(conn+1, "root", setRights(rootSession, 1, "root operate\ncron operate\n"))
				}
			}
			g.advance(time.Duration(rng.IntN(400)) * time.Millisecond)
			for _, a := range attempts {
				for _, answer := range a.at.answers(a.conn) {
					switch answer.GetReason() {
					case dlmv1.Reason_REASON_OK:
						succeeded, successes = true, successes+1
					case dlmv1.Reason_REASON_DENIED:
						if denials++; a.afterSuccess {
							t.Fatalf("seed %d: a denial follows a success: %v", seed, answer)
						}
					}
				}
			}
			for _, m := range g.members {
				if table := m.node.Core(); !table.Restricted() && table.Limits().GetFiles() < 200 {
					t.Fatalf("seed %d: another certificate has set limits in a cluster without rules", seed)
				}
			}
		}
	}
	if denials == 0 || successes == 0 {
		t.Errorf("%d denials and %d successes", denials, successes)
	}
}

// The leader is cut off, and has not noticed. Its successor has logged the rule and the request.
func TestDeposedLeaderDeniesNothing(t *testing.T) {
	g := newGroup(t, 3, replica.Config{Operator: "root"})
	first := g.leader()
	g.advance(2 * time.Second)
	s, old := g.openAs("cron", first, 1), g.member(first)

	g.down[first] = true
	second := g.leader()
	root := g.openAs("root", second, 2)
	g.call(second, 2, setRights(root, 1, "root operate\ncron operate\n"))
	g.member(second).node.Connect(g.now, 3)
	g.member(second).node.Knows(3, "cron")
	if a := g.call(second, 3, setLimits(s, 2)); a.GetReason() != dlmv1.Reason_REASON_OK {
		t.Fatalf("the successor answers %v", a)
	}

	g.down[first] = false
	old.node.Receive(g.now, 1, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{setLimits(s, 2)}})
	g.advance(2 * time.Second)
	if answers := old.answers(1)[1:]; len(answers) != 1 || answers[0].GetReason() != dlmv1.Reason_REASON_NOT_LEADER {
		t.Errorf("the deposed leader answers %v", answers)
	}
}
