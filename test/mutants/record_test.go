package main

import (
	"path/filepath"
	"testing"
)

func TestRecordSkipsOnlyKilledMutants(t *testing.T) {
	mutants := []mutant{{name: "killed"}, {name: "survived"}, {name: "killed-later"}}
	r := record(filepath.Join(t.TempDir(), "record"))
	for _, result := range []result{{mutant: &mutants[0]}, {mutant: &mutants[1], wrong: "SURVIVED"}} {
		if err := r.add(&result); err != nil {
			t.Fatal(err)
		}
	}
	pending, err := r.pending(mutants)
	if err != nil {
		t.Fatal(err)
	}
	if len(pending) != 2 || pending[0].name != "survived" {
		t.Errorf("pending: %v", pending)
	}
	rewritten, err := r.pending([]mutant{{name: "killed", sum: 1}})
	if err != nil || len(rewritten) != 1 {
		t.Errorf("a rewritten patch is skipped: %v", err)
	}
}
