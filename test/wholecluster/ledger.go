package wholecluster

import (
	"fmt"
	"sync"
	"time"
)

// ledger judges the grants that clients receive, whichever process made them, and keeps the run's
// first violation. It knows nothing but what the clients were told.
type ledger struct {
	trace *trace

	mu        sync.Mutex
	violation string
	holds     map[string][]grant // by lock
	tokens    map[uint64]grant
	highest   grant
	leases    []string  // locks that stay held until the end of the run, oldest first
	excuse    time.Time // grants that were requested up to then are not judged

	judged, excused int
}

// request is taken before a client asks for a lock.
type request struct {
	holder, lock string
	sent         time.Time
	after        grant // had the highest token by then
}

type grant struct {
	holder, lock string
	token        uint64
	held         func() bool // whether the client still relies on it
}

func (g grant) String() string {
	return fmt.Sprintf("%q to %s with token %d", g.lock, g.holder, g.token)
}

func newLedger(t *trace) *ledger {
	return &ledger{trace: t, holds: map[string][]grant{}, tokens: map[uint64]grant{}}
}

func (l *ledger) request(holder, lock string) request {
	l.mu.Lock()
	defer l.mu.Unlock()
	return request{holder: holder, lock: lock, sent: time.Now(), after: l.highest}
}

// granted judges the answer to a request. It reports false if an exception covers the request.
func (l *ledger) granted(r request, token uint64, held func() bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !r.sent.After(l.excuse) {
		l.excused++
		return false
	}
	l.judged++
	g := grant{r.holder, r.lock, token, held}
	var holds []grant
	for _, other := range l.holds[g.lock] {
		if other.held() {
			holds = append(holds, other)
		}
	}
	if len(holds) > 0 && held() {
		l.failLocked("two holders: granted %v, and still held: %v", g, holds[0])
	}
	if other, used := l.tokens[token]; used {
		l.failLocked("token granted twice: %v, and before that %v", g, other)
	}
	if token < r.after.token {
		l.failLocked("token goes back: %v, requested after the grant of %v", g, r.after)
	}
	l.holds[g.lock], l.tokens[token] = append(holds, g), g
	if token > l.highest.token {
		l.highest = g
	}
	return true
}

// addLease notes a lock that its holder never releases.
func (l *ledger) addLease(lock string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leases = append(l.leases, lock)
}

// newestLease is the held lock that a stale or foreign lock table is most likely to lack.
func (l *ledger) newestLease() (lock string, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.leases) == 0 {
		return "", false
	}
	return l.leases[len(l.leases)-1], true
}

// excuseFor exempts the requests that are in flight, or are sent within d.
func (l *ledger) excuseFor(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if until := time.Now().Add(d); until.After(l.excuse) {
		l.excuse = until
	}
}

// forgetHolds ends all holds, as a restore does. Their tokens stay used.
func (l *ledger) forgetHolds() {
	l.excuseFor(0)
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.holds)
	l.leases = nil
}

// forgetLeases ends only the holds of an hour, which no plan can wait for.
func (l *ledger) forgetLeases() {
	l.excuseFor(0)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, lock := range l.leases {
		delete(l.holds, lock)
	}
	l.leases = nil
}

func (l *ledger) fail(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failLocked(format, args...)
}

func (l *ledger) failLocked(format string, args ...any) {
	if l.violation == "" {
		l.violation = fmt.Sprintf(format, args...)
		l.trace.printf("checker", "%s", l.violation)
	}
}

func (l *ledger) verdict() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.violation
}
