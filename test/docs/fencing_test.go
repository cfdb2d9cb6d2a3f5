package docs

import (
	"regexp"
	"testing"
	"time"

	"dlm/test/kit/postgres"
	"dlm/test/kit/testsize"
)

// quotedSQL returns the statement in backquotes that begins with start.
func quotedSQL(t *testing.T, file, start string) string {
	t.Helper()
	found := regexp.MustCompile("`(" + start + "[^`]*)`").FindStringSubmatch(read(t, file))
	if found == nil {
		t.Fatalf("%s has no statement that begins with %s", file, start)
	}
	return found[1]
}

// Two holders add to a balance of 100 with the manual's statements. The holder with token 33 was
// paused after its read, and its write arrives at each possible point of its successor's work.
func TestFencingOnPostgreSQL(t *testing.T) {
	testsize.Slow(t)
	t.Parallel()
	db := postgres.New(t)
	db.Start()
	admin, paused, successor := db.Connect(), db.Connect(), db.Connect()
	admin.Run(quotedSQL(t, "examples/fencing/sql.go", "CREATE TABLE"))
	admin.Run("INSERT INTO account (id, balance) SELECT generate_series(1, 5), 100")
	for _, s := range []*postgres.Session{paused, successor} {
		s.Run("PREPARE get AS " + quotedSQL(t, "docs/fencing.md", "UPDATE account SET fence"))
		s.Run("PREPARE put AS " + quotedSQL(t, "docs/fencing.md", "UPDATE account SET balance"))
	}
	expect := func(what string, got, want postgres.Result) {
		t.Helper()
		if got != want {
			t.Errorf("%s: got %+v, want %+v", what, got, want)
		}
	}
	balance := func(n string) postgres.Result { return postgres.Result{Output: n, Rows: 1} }
	accepted, rejected := postgres.Result{Rows: 1}, postgres.Result{}
	awaitBlocked := func() {
		for admin.Run("SELECT 1 FROM pg_locks WHERE NOT granted").Rows == 0 {
			time.Sleep(5 * time.Millisecond)
		}
	}

	expect("the first holder's read", paused.Run("EXECUTE get(33, 1)"), balance("100"))
	expect("a write before the read", paused.Run("EXECUTE put(110, 33, 1)"), accepted)
	expect("the read after it", successor.Run("EXECUTE get(34, 1)"), balance("110"))

	expect("the successor's read", successor.Run("EXECUTE get(34, 2)"), balance("100"))
	expect("a write after the read", paused.Run("EXECUTE put(110, 33, 2)"), rejected)
	expect("a stale read", paused.Run("EXECUTE get(33, 2)"), rejected)
	expect("the successor's write", successor.Run("EXECUTE put(101, 34, 2)"), accepted)
	expect("a write after the write", paused.Run("EXECUTE put(110, 33, 2)"), rejected)
	expect("the successor's second read", successor.Run("EXECUTE get(34, 2)"), balance("101"))

	expect("the largest token", successor.Run("EXECUTE get(9223372036854775807, 3)"), balance("100"))
	if t.Failed() {
		return // the statements below might never block
	}

	paused.Run("BEGIN")
	expect("an uncommitted write", paused.Run("EXECUTE put(110, 33, 4)"), accepted)
	successor.Send("EXECUTE get(34, 4)")
	awaitBlocked()
	paused.Run("COMMIT")
	expect("the read that waited for it", successor.Receive(), balance("110"))

	successor.Run("BEGIN")
	expect("an uncommitted read", successor.Run("EXECUTE get(34, 5)"), balance("100"))
	paused.Send("EXECUTE put(110, 33, 5)")
	awaitBlocked()
	successor.Run("COMMIT")
	expect("the write that waited for it", paused.Receive(), rejected)
}
