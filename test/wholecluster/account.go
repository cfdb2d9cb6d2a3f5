package wholecluster

import "sync"

// account is a resource outside the cluster, fenced as docs/fencing.md says: a read and a write each
// store their token, and fail if the account has seen a higher one.
type account struct {
	lock string
	// unfenced: it accepts every token, so only mutual exclusion protects it.
	unfenced bool

	mu      sync.Mutex
	fence   uint64
	balance int
	// reader is the token of the latest read.
	reader uint64
}

func (a *account) isStale(token uint64) bool { return !a.unfenced && token < a.fence }

// read returns the balance, unless the token is stale.
func (a *account) read(token uint64) (balance int, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.isStale(token) {
		return 0, false
	}
	a.fence = token
	a.reader = token
	return a.balance, true
}

// wasReadAfter reports whether a later holder than that of token has read the balance.
func (a *account) wasReadAfter(token uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.reader > token
}

// deposit replaces the balance with the one that was read plus the amount, unless the token is stale.
// It returns by how much others have changed the balance since that read.
func (a *account) deposit(token uint64, read, amount int) (overwritten int, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.isStale(token) {
		return 0, false
	}
	overwritten = a.balance - read
	a.fence, a.balance = token, read+amount
	return overwritten, true
}
