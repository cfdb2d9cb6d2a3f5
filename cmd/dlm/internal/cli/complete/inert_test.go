package complete

import (
	"slices"
	"testing"
)

func TestOffersStayText(t *testing.T) {
	var o offers
	for _, special := range "$`\\\"' ;&|<>(){}[]*?!#~^\n\r\x1b\x7f\u009b\u00a0\u202e" {
		o.add("a" + string(special) + "b")
	}
	for _, line := range []string{"", "--now", "=ls", "a\xff", "db/7:a@b.c", "größe/表", "7\ta\x1b[2J\n$(b)\tc", "7\ta"} {
		o.add(line)
	}
	if want := []string{"db/7:a@b.c", "größe/表", "7\t" + `a\x1b[2J\n$(b)\tc`}; !slices.Equal(o.lines, want) {
		t.Errorf("got %q, want %q", o.lines, want)
	}
}
