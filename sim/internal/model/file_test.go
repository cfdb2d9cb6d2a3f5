package model

import "testing"

func TestLogRejectsRepeatedBytes(t *testing.T) {
	w := &complaints{t: t}
	l := &Log{report: w}
	for _, data := range []string{"short", "short", "long enough to be told apart", "long enough to be told apar!"} {
		l.checkAppendedOnce([]byte(data))
	}
	if len(w.got) != 0 {
		t.Fatalf("complains %q of different bytes", w.got)
	}
	l.checkAppendedOnce([]byte("long enough to be told apart"))
	if !w.first("G4") {
		t.Errorf("complains %q of bytes that are appended twice, want G4", w.got)
	}
}
