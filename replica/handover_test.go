package replica_test

import (
	"strings"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
)

// A large append would occupy a slow link, and the successor must get the whole log before it leads.
func TestStoppingLeaderLogsNoLargeAppend(t *testing.T) {
	for bytes, wantLogged := range map[int]bool{100: true, 64 << 10: false} {
		const old = 1
		g := newGroup(t, 1, replica.Config{Self: &dlmv1.Member{Id: old, Address: "one"}})
		g.join("two")
		g.join("three")
		g.wantVoters(1, 2, 3)
		g.advance(time.Second)
		session := g.open(old, 1, 1)
		token := g.call(old, 1, acquire(session, 1, "l")).GetToken()
		g.member(old).node.Stop()
		g.member(old).send(1, appendTo(session, 2, "f", "l", token, strings.Repeat("x", bytes)))
		g.advance(time.Second)
		next := g.leader()
		if _, logged := g.member(next).node.Core().File("f"); next == old || logged != wantLogged {
			t.Errorf("%d bytes: member %d leads after %d, and has the append: %v", bytes, next, old, logged)
		}
	}
}
