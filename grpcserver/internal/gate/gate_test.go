package gate

import "testing"

func TestOrderOfAdmission(t *testing.T) {
	g, tickets := New(1), map[rune]*Ticket{}
	for _, name := range "abcdef" {
		tickets[name] = g.Enter()
	}
	leave := func(name rune) {
		tickets[name].Leave()
		delete(tickets, name)
	}
	want := func(when, inside string) {
		t.Helper()
		got := ""
		for name := 'a'; name <= 'z'; name++ {
			if ticket := tickets[name]; ticket != nil {
				select {
				case <-ticket.Admitted:
					got += string(name)
				default:
				}
			}
		}
		if got != inside {
			t.Fatalf("%s: %q are admitted, want %q", when, got, inside)
		}
	}
	want("at first", "a")
	leave('b')
	want("after a waiter gave up", "a")
	leave('a')
	want("after the first has left", "c")
	g.SetLimit(3)
	want("with a higher limit", "cde")
	g.SetLimit(1)
	leave('c')
	leave('d')
	want("with a lower limit", "e")
	leave('e')
	want("at last", "f")
}
