package lasttoken

import (
	"os"
	"slices"
	"testing"
	"time"
)

func TestStore(t *testing.T) {
	const jwt = "eyJhbGciOiJFUzI1NiJ9.eyJzdWIiOiJjaSJ9."
	t.Setenv("XDG_RUNTIME_DIR", "")
	t.Setenv("TMPDIR", t.TempDir())
	expect := func(s Store, want ...string) {
		t.Helper()
		if got := s.Load(); !slices.Equal(got, want) {
			t.Errorf("%v: %q, want %q", s, got, want)
		}
	}
	own, ended := Store{"token", 1}, Store{"token", 2}
	ended.Save([]string{jwt + "0"}, -2*outageAllowance)
	own.Save([]string{jwt + "1", "dlm_lasting", jwt + "2", jwt + "3"}, time.Minute)
	expect(own, jwt+"1", jwt+"2")
	expect(ended)
	expect(Store{"other", 1})
	own.Remove()
	expect(own)

	if err := os.Chmod(directory(), 0o755); err != nil {
		t.Fatal(err)
	}
	own.Save([]string{jwt + "1"}, time.Minute)
	if files, _ := os.ReadDir(directory()); len(files) > 0 {
		t.Errorf("a directory that others can read has %v", files)
	}
}
