package replica_test

import (
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

func TestOnlyASmallBatchIsDeferredAndOnlyOnce(t *testing.T) {
	for requests, want := range map[byte]bool{1: true, 100: false} {
		g := newDatedGroup(t, 1, core.NewestVersion)
		g.grant()
		n := g.member(g.leader()).node
		for i := range requests {
			open := &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: make16(100 + i)}}}
			n.Receive(g.now, g.conns, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{open}})
		}
		if n.DeferBatch() != want || want && n.Flush(g.now).Log != nil {
			t.Errorf("%d requests: want the batch deferred: %v", requests, want)
		}
		if n.Flush(g.now).Log == nil {
			t.Errorf("%d requests: no batch follows", requests)
		}
	}
}
