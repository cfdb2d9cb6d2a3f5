package fencing

import (
	"database/sql"
	"errors"
	"path/filepath"
	"testing"
)

// make test SUITE=sql checks the same, and more, on PostgreSQL and MariaDB.
func TestSQLiteTellsStaleFromUnchangedAndMissing(t *testing.T) {
	db, err := sql.Open("sqlite", filepath.Join(t.TempDir(), "db"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for _, q := range []string{Schema, `INSERT INTO account VALUES (1, 100, 34)`} {
		if _, err := db.Exec(q); err != nil {
			t.Fatal(err)
		}
	}
	for name, access := range map[string]func(id int64, token uint64) error{
		"read": func(id int64, token uint64) error {
			_, err := Balance(t.Context(), db, id, token)
			return err
		},
		"write": func(id int64, token uint64) error { return SetBalance(t.Context(), db, id, 100, token) },
	} {
		if err := access(1, 34); err != nil {
			t.Errorf("the holder's %s that changes nothing: %v", name, err)
		}
		stale, _ := errors.AsType[*StaleError](access(1, 33))
		if stale == nil || *stale != (StaleError{Token: 33, Seen: 34}) {
			t.Errorf("a %s with an older token: %v", name, stale)
		}
		if err := access(2, 34); !errors.Is(err, sql.ErrNoRows) {
			t.Errorf("a %s of a missing row: %v", name, err)
		}
	}
}
