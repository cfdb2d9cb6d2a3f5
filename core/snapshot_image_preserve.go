package core

// An Image (an incremental snapshot) in progress needs each record as it was when the image began. So
// the table must call
//
//   - preserveX before it changes anything that a snapshot stores about a record, and
//   - willRemoveX or willKeepHold before it unlinks a record, which also moves the image's cursors off it.
//
// Without an image in progress, these calls only compare a pointer.

func (c *Core) preserveSession(s *session) {
	if c.image != nil {
		c.image.session(s)
	}
}

func (c *Core) preserveLock(l *lock) {
	if c.image != nil {
		c.image.lock(l)
	}
}

func (c *Core) preserveHold(h *hold) {
	if c.image != nil {
		c.image.preserveHold(h)
	}
}

func (c *Core) preserveFile(f *file) {
	if c.image != nil {
		c.image.file(f)
	}
}

func (c *Core) willRemoveSession(s *session) {
	c.preserveSession(s)
	if c.image != nil {
		c.image.sessions.skip(s)
	}
}

func (c *Core) willRemoveLock(l *lock) {
	c.preserveLock(l)
	if c.image != nil {
		c.image.locks.skip(l)
	}
}

func (c *Core) willRemoveHold(h *hold) {
	if c.image != nil {
		c.image.willRemoveHold(h)
	}
}

func (c *Core) willKeepHold(h *hold) {
	if c.image != nil {
		c.image.willMoveHold(h)
	}
}

func (c *Core) willRemoveWaiter(w *waiter) {
	if c.image != nil {
		c.image.willRemoveWaiter(w)
	}
}

func (c *Core) willRemoveFile(f *file) {
	c.preserveFile(f)
	if c.image != nil {
		c.image.files.skip(f)
	}
}
