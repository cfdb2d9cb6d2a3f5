package listener

import (
	"testing"

	"dlm/wire"
)

func TestResumeIsAMessageOfItsOwn(t *testing.T) {
	const token = "\x03\x00\x00\x00\x05dlm_a"
	for before, want := range map[string]bool{
		"":                     true,
		wire.Probe:             true,
		token + wire.Probe:     true,
		"\x01\x00\x00\x00\x07": false, // a frame whose data looks like it
		token + "\x01":         false,
	} {
		wantRest := before
		if !want {
			wantRest += wire.Resume
		}
		if rest, found := cutResume([]byte(before + wire.Resume)); found != want || string(rest) != wantRest {
			t.Errorf("after %q: found is %t, and %q remains", before, found, rest)
		}
	}
}
