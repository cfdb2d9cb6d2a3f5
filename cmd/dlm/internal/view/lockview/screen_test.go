package lockview

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"dlm/cmd/dlm/internal/view/output"
)

func sampleLocks() []Lock {
	holder := Party{
		Session: 3933610794022698, Token: 3652135817330689, Mode: "exclusive", Client: "ci",
		Label: "nightly-report.sh build-runner-07.eu-west-1.compute.example.com/412339",
		Age:   182 * time.Second, Left: 28 * time.Second,
	}
	finished := holder
	finished.Label, finished.Kept, finished.ExitStatus = "backup db-1/77", true, new(uint32(3))
	why := &Explanation{Obstacles: []obstacle{{Lock: "reports/nightly", holders: []Party{holder}}}}
	waiter := Party{Session: 3933610794022699, Mode: "shared", Label: "read-it laptop/9", Age: 12 * time.Second, BlockedBy: why}
	timed := waiter
	timed.Left, timed.Limited = 4*time.Minute, true
	return []Lock{
		{Lock: "reports/nightly", Holders: []Party{holder}, Waiters: []Party{waiter, timed}},
		{Lock: "backup", Holders: []Party{finished}},
		{Lock: "db", delay: 15 * time.Second},
	}
}

func onScreen(t *testing.T, locks []Lock, width int) string {
	t.Helper()
	var text strings.Builder
	s := NewScreen(&text, width)
	for _, l := range locks {
		s.Add(l)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func TestNarrowScreen(t *testing.T) {
	const want = `reports/nightly
  held      ci: nightly-report.sh
            build-runner-07.eu-west-1.compute.example.com/412339
            exclusive, since 3m02s ago, expires in 28s
            token 3652135817330689, session 3933610794022698
  waiting   read-it laptop/9
            shared, since 12s ago, session 3933610794022699
            blocked by hold 3652135817330689: ci: nightly-report.sh
            build-runner-07.eu-west-1.compute.example.com/412339
  waiting   read-it laptop/9
            shared, since 12s ago, expires in 4m00s (timeout),
            session 3933610794022699
            blocked by the same

backup
  finished  ci: backup db-1/77
            exit 3, exclusive, since 3m02s ago, expires in 28s (minimum)
            token 3652135817330689, session 3933610794022698

db
  delayed   the lock-delay ends in 15s
`
	if got := onScreen(t, sampleLocks(), 80); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestScreenPrintsTheTableIfItFits(t *testing.T) {
	for _, locks := range [][]Lock{nil, sampleLocks()} {
		var table strings.Builder
		if err := output.WriteTable(&table, Table(locks)); err != nil {
			t.Fatal(err)
		}
		width := widest(table.String())
		if got := onScreen(t, locks, width); got != table.String() {
			t.Errorf("at %d columns, got:\n%s\nwant:\n%s", width, got, &table)
		}
		if got := onScreen(t, locks, width-1); len(locks) > 0 && widest(got) >= width {
			t.Errorf("too wide for %d columns:\n%s", width-1, got)
		}
	}
}

func TestScreenPrintsEveryLockOfALongList(t *testing.T) {
	for _, n := range []int{screenLocks, 2*screenLocks + 1} {
		locks := make([]Lock, n)
		for i := range locks {
			locks[i] = Lock{Lock: fmt.Sprint("lock-", i), Holders: sampleLocks()[0].Holders}
		}
		for _, width := range []int{80, 250} {
			if got := strings.Count(onScreen(t, locks, width), "lock-"); got != n {
				t.Errorf("at %d columns: %d of %d locks", width, got, n)
			}
		}
	}
}
