package lazy

import "testing"

func TestRegexpIsCompiledOnce(t *testing.T) {
	digits := Regexp(`\d+`)
	first := digits()
	if got := first.FindString("slot 17"); got != "17" {
		t.Errorf("found %q, want 17", got)
	}
	if digits() != first {
		t.Error("the second call compiled the expression again")
	}
}

func TestRegexpIsNotCompiledBeforeItsUse(t *testing.T) {
	invalid := Regexp(`(`)
	defer func() {
		if recover() == nil {
			t.Error("the use of an invalid expression did not panic")
		}
	}()
	invalid()
}
