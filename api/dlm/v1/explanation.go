package dlmv1

// ExplanationOf returns why one of the lock's waiters waits, or nil if the answer does not say.
func (x *LockInfo) ExplanationOf(w *Waiter) *WaitExplanation {
	for _, why := range x.GetExplanations() {
		if why.GetPlace() == w.GetPlace() {
			return why
		}
	}
	return nil
}
