package check

import (
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/sim/internal/digest"
)

func TestAppendCheckerRejects(t *testing.T) {
	x := func(token, offset uint64, data string) ackedAppend {
		return ackedAppend{file: "f", token: token, offset: offset, index: 5, data: []byte(data)}
	}
	for _, c := range []struct {
		name, number, disk string
		list               []ackedAppend
	}{
		{"all there", "", "aabbb", []ackedAppend{x(7, 0, "aa"), x(8, 2, "bbb")}},
		{"an unacknowledged one between", "", "aa?bbb", []ackedAppend{x(7, 0, "aa"), x(8, 3, "bbb")}},
		{"one of a former life", "", "b", []ackedAppend{{file: "f", token: 3, index: 1, data: []byte("aaa")}, x(8, 0, "b")}},
		{"other bytes", "G5", "aabXb", []ackedAppend{x(7, 0, "aa"), x(8, 2, "bbb")}},
		{"a lost end", "G5", "aabb", []ackedAppend{x(7, 0, "aa"), x(8, 2, "bbb")}},
		{"two at one place", "G4", "aa", []ackedAppend{x(7, 0, "aa"), x(8, 1, "a")}},
		{"an old token after a new one", "G3", "aabbb", []ackedAppend{x(8, 0, "aa"), x(7, 2, "bbb")}},
	} {
		w := &complaints{t: t}
		(&ackedAppends{c.list}).Check(w, "f", 2, []byte(c.disk))
		if c.number == "" && len(w.got) > 0 || c.number != "" && !w.first(c.number) {
			t.Errorf("%s: complains %q, want %q", c.name, w.got, c.number)
		}
	}
}

func TestReplayCheckerRejects(t *testing.T) {
	limits := core.DefaultLimits()
	limits.MinTtlNanos = 1
	cfg := core.Config{Limits: limits}
	// run applies entries to a server and to the checker; corrupt may alter the server's output
	// or its state.
	run := func(corrupt func(index uint64, hash *uint64, server **core.Core)) *complaints {
		w := &complaints{t: t}
		checker, err := newReplayChecker(w, cfg)
		if err != nil {
			t.Fatal(err)
		}
		server, err := core.New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		for i := range uint64(3 * twinEvery) {
			reqs := []*dlmv1.Request{openRequest(i)}
			b := &dlmv1.Batch{Version: core.NewestVersion, Stamp: i, Requests: reqs}
			hash := digest.Entry(i, reqs, server.Replay(i+1, b))
			corrupt(i, &hash, &server)
			checker.Entry(i+1, b, hash, server)
		}
		checker.Entry(3*twinEvery, nil, 0, server) // once more, as after a restart
		return w
	}
	if w := run(func(uint64, *uint64, **core.Core) {}); len(w.got) > 0 {
		t.Errorf("complains %q of a good server", w.got)
	}
	if w := run(func(i uint64, hash *uint64, _ **core.Core) { *hash += i / 30 }); !w.first("G5") {
		t.Errorf("complains %q of a server that answers something else, want G5", w.got)
	}
	if w := run(func(i uint64, _ *uint64, server **core.Core) {
		if i == 3*twinEvery-1 {
			*server, _ = core.New(cfg)
		}
	}); !w.first("G5") {
		t.Errorf("complains %q of a server whose state is another, want G5", w.got)
	}
}
