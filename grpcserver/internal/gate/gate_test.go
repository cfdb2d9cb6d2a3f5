package gate

import "testing"

func TestOrderOfAdmission(t *testing.T) {
	g, tickets := New(1), map[rune]*Ticket{}
	enter := func(names string, p Priority) {
		for _, name := range names {
			tickets[name] = g.Enter(p)
		}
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
	enter("abcde", Normal)
	enter("u", Urgent)
	want("at first", "a")
	leave('b')
	want("after a waiter gave up", "a")
	leave('a')
	want("with an urgent waiter", "u")
	g.SetLimit(3)
	want("with a higher limit", "cdu")
	g.SetLimit(1)
	leave('u')
	leave('c')
	want("with a lower limit", "d")
	leave('d')
	want("at last", "e")
}
