package check

import "testing"

func TestTermCheckerRejects(t *testing.T) {
	for _, c := range []struct {
		name         string
		server       int
		life, term   uint64
		wrongHistory bool
	}{
		{"the same process goes on", 0, 5, 4, false},
		{"another server, in a later term", 1, 1, 5, false},
		{"another server, in an earlier term that nobody led in", 1, 1, 3, false},
		{"another process of the server, in the same term", 0, 7, 4, true},
		{"the same server, in a term before", 0, 7, 3, true},
		{"another server, in the same term", 1, 1, 4, true},
	} {
		w := &complaints{t: t}
		k := &termChecker{Report: w}
		k.Leads(0, 1, 2)
		k.Leads(0, 1, 2)
		k.Leads(0, 5, 4)
		if len(w.got) != 0 {
			t.Fatalf("complains %q of terms that grow", w.got)
		}
		k.Leads(c.server, c.life, c.term)
		if wrong := len(w.got) != 0; wrong != c.wrongHistory || wrong && !w.first("G5") {
			t.Errorf("%s: complains %q", c.name, w.got)
		}
	}
}
