package replica_test

import (
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica"
)

// However a read is delayed, the permissions that count are those at the time of its answer.
func TestDelayedReadIsAuthorizedWhenAnswered(t *testing.T) {
	const operator, reader, delayed = 1, 2, 9 // two connections, and the ID of the read
	watch := func(m *member, op *dlmv1.WatchLocks) *dlmv1.Read {
		op.After = m.read(reader, watchOf(1, op)).GetResume()
		return watchOf(delayed, op)
	}
	delays := map[string]func(*member) *dlmv1.Read{
		"watch of a lock":   func(m *member) *dlmv1.Read { return watch(m, &dlmv1.WatchLocks{Lock: "a"}) },
		"watch of a prefix": func(m *member) *dlmv1.Read { return watch(m, &dlmv1.WatchLocks{Prefix: "a"}) },
		"full window": func(m *member) *dlmv1.Read {
			m.deaf = map[uint64]bool{reader: true}
			m.read(reader, statusRead)
			return &dlmv1.Read{Id: delayed, Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "a"}}}
		},
	}
	token := "ci token " + core.TokenHash("secret")
	permitted := "ci read *\n" + token
	for change, rights := range map[string]string{
		"no change":           permitted,
		"permission narrowed": "ci read b*\n" + token,
		"token withdrawn":     permitted + ` withdrawn "leaked"`,
		"token removed":       "ci read *",
	} {
		for delay, prepare := range delays {
			t.Run(change+"/"+delay, func(t *testing.T) {
				m := newMember(t, replica.Config{ReadWindow: 1})
				m.node.Connect(m.now, operator)
				m.node.Knows(operator, "alice")
				s := m.call(operator, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: make16(1)}}}).GetSession()
				setRights := func(version uint64, text string) {
					op := &dlmv1.SetRights{Rights: &dlmv1.Rights{Version: version, Text: "alice operate\nalice acquire *\n" + text}}
					r := &dlmv1.Request{Session: s, Instance: 1, Sequence: version + 1, Op: &dlmv1.Request_SetRights{SetRights: op}}
					if a := m.call(operator, r); a.GetReason() != dlmv1.Reason_REASON_OK {
						t.Fatal(a)
					}
				}
				setRights(0, permitted)
				m.node.Connect(m.now, reader)
				m.node.Knows(reader, m.node.Core().AccessTokens().Caller("secret"))
				read := prepare(m)
				m.node.Receive(m.now, reader, &dlmv1.ClientFrame{Reads: []*dlmv1.Read{read}})
				m.settle()
				clear(m.got)

				setRights(1, rights)
				m.call(operator, acquire(s, 3, "a"))
				m.node.Taken(reader)
				m.settle()
				answers, _ := m.answered(reader)
				if len(answers) != 1 || answers[0].GetId() != delayed {
					t.Fatalf("got %v, want the answer to the delayed read", answers)
				}
				a, allowed := answers[0], rights == permitted
				shown := a.GetLock() != nil || len(a.GetLocks()) > 0
				denied := a.GetReason() == dlmv1.Reason_REASON_DENIED
				if shown != allowed || denied == allowed {
					t.Errorf("the read is allowed: %v, but its answer is %v", allowed, a)
				}
			})
		}
	}
}
