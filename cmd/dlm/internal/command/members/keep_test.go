package members

import (
	"errors"
	"strings"
	"testing"
	"time"

	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/view/memberview"
)

func TestNextToKeep(t *testing.T) {
	// A member is its name, its role, and optionally "!" if it is unreachable.
	cluster := func(text string) (all []memberview.Member) {
		for i, word := range strings.Fields(text) {
			word, down := strings.CutSuffix(word, "!")
			name, role, _ := strings.Cut(word, ":")
			all = append(all, memberview.Member{RawID: uint64(100 + i), Name: name, Role: role, Works: !down, Ready: !down, Unreachable: down})
		}
		return all
	}
	for _, c := range []struct{ members, keep, want string }{
		{"m:leader n:voter o:voter", "m n o", "done"},
		{"m:leader n:voter! o:voter", "m n o p q", "done"}, // a rollback to more replicas
		{"m:leader n:voter o:voter", "m", "remove n"},
		{"m:voter n:voter o:leader", "m", "transfer to m"},
		{"m:learner n:voter o:leader p:voter", "m n", "transfer to n"},
		{"m:leader n:voter o:voter!", "m", "remove o"},
		{"m:leader n:voter o:voter p:learner", "m", "remove p"},
		{"m:learner n:leader o:voter p:voter", "m", "remove o"},
		{"m:learner n:leader", "m", "remove n"},
		{"m:leader n:voter o:voter", "m n typo", `no member has the name, address or id "typo"`},
		{"m:leader n:voter! o:voter p:voter q:voter", "m n o", "n is to stay, but is not ready"},
		{"m:leader n:voter! n:learner o:voter", "m n o", "2 members match"},
	} {
		step, err := nextToKeep(cluster(c.members), strings.Fields(c.keep))
		got := "done"
		switch {
		case err != nil:
			got = err.Error()
		case step.lead.RawID != 0:
			got = "transfer to " + step.lead.Name
		case step.remove.RawID != 0:
			got = "remove " + step.remove.Name
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s, keep %s: got %q, want %q", c.members, c.keep, got, c.want)
		}
	}
}

func TestKeepTrying(t *testing.T) {
	missing, denied := errors.New("a server is missing"), &exit.Error{Code: exit.Refused, Err: errors.New("denied")}
	for _, c := range []struct {
		wait    time.Duration
		results []error // the last is the one to return
	}{
		{0, []error{missing}},
		{time.Hour, []error{missing, nil}},
		{time.Hour, []error{denied}},
	} {
		tries := 0
		err := keepTrying(t.Context(), c.wait, func() error { tries++; return c.results[tries-1] })
		if tries != len(c.results) || err != c.results[tries-1] {
			t.Errorf("%v: %v after %d tries", c, err, tries)
		}
	}
}
