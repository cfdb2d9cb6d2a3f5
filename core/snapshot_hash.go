package core

// HashFormat identifies how Hash is computed. Members compare hashes only if their formats are equal,
// so it must grow whenever the hash changes for a state that a release can reach. Snapshot formats 7
// to 17 did not raise it, because only newer batch versions lead to what they added.
const HashFormat = 6

// Hash returns a digest of the state. Members with different hashes at one index have diverged.
//
// It is the sum of the digests of all snapshot records, so it does not depend on the order of sessions,
// locks and files. No decision depends on that order either. Each hold and each waiter is added
// separately, because an incremental snapshot (Image) may spread a lock over several records.
//
// It ignores the wording of recorded rejections; see reject.Message.
func (c *Core) Hash() uint64 {
	e := &encoder{format: c.snapshotFormat()}
	e.head(c)
	for s := range c.sessions.order.All() {
		e.b = e.b[:0]
		e.session(s)
	}
	for l := range c.locks.order.All() {
		e.b = e.b[:0]
		e.lock(&c.locks, l)
	}
	for f := range c.files.order.All() {
		e.b = e.b[:0]
		e.file(f)
	}
	for r := range c.history.All() {
		e.b = e.b[:0]
		e.endedHold(r)
	}
	e.tail(c)
	return e.sum
}

// Hash returns the hash of the image's state, which was computed while encoding it. It is valid once
// Next has reported that it is done.
func (i *Image) Hash() uint64 { return i.out.sum + i.earlyLocks.sum + i.earlyFiles.sum + i.tail.sum }

// Each kind of record has its own seed, so that equal bytes of different kinds hash differently.
const (
	hashHead = 64 + iota
	hashTail
	hashSession
	hashLock
	hashHold
	hashWaiter
	hashFile
	hashEndedHold
)

// hashRecord adds the record that starts at e.b[from] to the hash.
func (e *encoder) hashRecord(kind uint64, from int) {
	e.sum += newDigest(kind).bytes(e.b[from:]).sum()
}

// hashSessionPiece adds the bytes after hashedTo to the digest of the current session.
func (e *encoder) hashSessionPiece() {
	e.sessionDigest = e.sessionDigest.bytes(e.b[e.hashedTo:])
}

// hashLockItem adds the hold or waiter that starts at e.b[from] to the hash. Its digest includes the
// name of its lock.
func (e *encoder) hashLockItem(kind uint64, from int) {
	e.sum += e.lockDigest.word(kind).bytes(e.b[from:]).sum()
}

// hashLock adds a lock's name and lock-delay to the hash. Call it once for each lock, however many
// records the lock has.
func (e *encoder) hashLock(l *lock) {
	d := newDigest(hashLock).text(l.name)
	if l.delay != nil {
		d = d.word(l.delay.at).word(l.delay.id)
		if l.delay.who != "" {
			d = d.text(l.delay.who)
		}
	}
	e.sum += d.sum()
}
