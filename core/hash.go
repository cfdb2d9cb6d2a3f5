package core

// HashFormat names what Hash is made of. Servers compare their hashes only if these are the same, so it grows with every change of what a
// snapshot says of a record, and of the sums below. Snapshot formats 7 to 10 did not raise it: a state that 6 can hold too has one hash.
const HashFormat = snapshot6

// Hash is a digest of the state: servers with different hashes at one index have diverged. It is the sum of the digests of all records, so the
// order of sessions, locks and files does not count, nothing acts on that. A lock's holders and waiters count one by one, because an Image may
// have them in several records. An Image has the hash of its state as soon as it is done, for next to nothing.
func (c *Core) Hash() uint64 {
	e := &encoder{}
	e.head(c)
	for s := range c.sessions.order.all() {
		e.b = e.b[:0]
		e.session(s)
	}
	for l := range c.locks.order.all() {
		e.b = e.b[:0]
		e.lock(l)
	}
	for f := range c.files.order.all() {
		e.b = e.b[:0]
		e.file(f)
	}
	e.tail(c)
	return e.sum
}

// What a digest is of.
const (
	sumHead = 64 + iota
	sumTail
	sumSession
	sumLock
	sumHold
	sumWaiter
	sumFile
)

// summed adds what was encoded since a place to the sum.
func (e *encoder) summed(kind uint64, from int) {
	e.sum += newDigest(kind).bytes(e.b[from:]).sum()
}

// summedOf is summed for a holder or a waiter of the lock whose record this is.
func (e *encoder) summedOf(kind uint64, from int) {
	e.sum += e.of.word(kind).bytes(e.b[from:]).sum()
}

// sumLock adds a lock without its holders and waiters: once, however many records it has.
func (e *encoder) sumLock(l *lock) {
	d := newDigest(sumLock).text(l.name)
	if l.delay != nil {
		d = d.word(l.delay.at).word(l.delay.id)
		if l.delay.who != "" {
			d = d.text(l.delay.who)
		}
	}
	e.sum += d.sum()
}

// Hash is the state's, once Next has said that it is done.
func (i *Image) Hash() uint64 { return i.out.sum + i.heldLocks.sum + i.heldFiles.sum + i.tail.sum }
