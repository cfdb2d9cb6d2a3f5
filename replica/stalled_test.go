package replica_test

import (
	"fmt"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
	"dlm/replica/internal/stall"
)

// One voter downloads while another is down. The third is the old leader, or a newly elected one.
func TestStallBehindADownload(t *testing.T) {
	for _, c := range []struct{ leaderDies, olderVoter bool }{{false, false}, {true, false}, {false, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			g := newGroup(t, 3, replica.Config{SnapshotBytes: 8 << 10, SnapshotSlice: 4})
			leader := g.leader()
			away, dead := leader%3+1, (leader+1)%3+1
			g.crash(away)
			g.appendFiles(leader, 2, 60, 700)
			g.alter = editPeerMessages(t, func(m *dlmv1.PeerMessage) bool {
				if c.olderVoter && m.GetReport() != nil {
					m.Report.Download = nil
				}
				return m.GetPull().GetFile() == 0
			})
			if c.leaderDies {
				leader, dead = dead, leader
			}
			g.crash(dead)
			g.restart(away)
			node := g.member(leader).node

			g.advance(stall.After - time.Second)
			if length := node.Stalled(); length != 0 {
				t.Errorf("a stall of %v is reported too early", length)
			}
			g.advance(3 * stall.After)
			if node.Stats().Stalled < stall.After || node.Ready() == c.leaderDies {
				t.Errorf("stalled for %v, and ready is %v", node.Stats().Stalled, node.Ready())
			}
			members := node.Group()
			for _, m := range members {
				if m.GetLagging() == m.GetLeads() {
					t.Errorf("exactly the followers lag, but got %v", m)
				}
			}
			d := members[away-1].GetDownload()
			if partial := 0 < d.GetReceivedBytes() && d.GetReceivedBytes() < d.GetTotalBytes(); partial == c.olderVoter {
				t.Errorf("the snapshot has arrived and the files have not, but the progress is %v", d)
			}
			if members[away-1].GetUnreachable() || !members[dead-1].GetUnreachable() {
				t.Errorf("only member %d is unreachable, but got %v", dead, members)
			}

			g.alter = nil
			g.advance(time.Minute)
			g.sameFiles(away, leader)
			for _, m := range g.member(g.leader()).node.Group() {
				if m.GetStalledNanos() != 0 || m.GetLagging() || m.GetDownload() != nil {
					t.Errorf("after the download: %v", m)
				}
			}
		})
	}
}
