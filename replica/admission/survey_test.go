package admission

import (
	"errors"
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

func TestSurvey(t *testing.T) {
	member := func(id, last, leader uint64) *Hello {
		return &Hello{
			ClusterId: []byte("one"), Member: id, Process: id, Phase: Running, Applied: last, LastIndex: last, Leader: leader, Voters: []uint64{1, 2, 3},
			Members: &dlmv1.Members{Members: []*dlmv1.Member{{Id: 1, Address: "a"}, {Id: 2, Address: "b"}, {Id: 3, Address: "c"}, {Id: 4, Address: "d"}}},
		}
	}
	empty := &Hello{Member: 77, Process: 77, Phase: New}
	foreign := &Hello{ClusterId: []byte("two"), Member: 88, Process: 88, Phase: Running, Leader: 88}
	for _, tc := range []struct {
		name    string
		b, c, d *Hello
		want    []string
	}{
		{name: "all down", want: []string{"b does not answer (refused)", "start or reconnect b or c; 2 of 3"}},
		{name: "one lost, one down", b: empty, want: []string{"b is running, but has lost its data", "start or reconnect c;"}},
		{name: "two lost", b: empty, c: empty, want: []string{"2 of 3 voters have lost", "stop a,", "members recover"}},
		{name: "a learner has more", b: empty, c: member(9, 0, 0), d: member(4, 11, 0), want: []string{"stop d,", "members recover"}},
		{name: "a quorum runs", b: member(2, 10, 0), c: empty, want: []string{"up to index 10", "wait for the election"}},
		{name: "swapped addresses", b: member(3, 10, 0), c: member(2, 10, 0), want: []string{"wait for the election"}},
		{name: "the cluster has moved on", b: empty, c: member(9, 50, 9), want: []string{"c is now member 0000000000000009", "c knows a leader"}},
		{name: "another cluster", b: foreign, c: foreign, want: []string{"b belongs to another cluster", "start or reconnect b or c"}},
	} {
		var answers []Answer
		for i, peer := range []*Hello{tc.b, tc.c, tc.d} {
			answers = append(answers, Answer{Name: "bcd"[i : i+1], Peer: peer, Err: errors.New("refused")})
		}
		got := NewSurvey(member(1, 10, 0), answers).Explain()
		for _, want := range tc.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: no %q in %q", tc.name, want, got)
			}
		}
		if last := tc.want[len(tc.want)-1]; last != "members recover" && strings.Contains(got, "recover") {
			t.Errorf("%s: a recovery could make a second cluster: %q", tc.name, got)
		}
	}
}
