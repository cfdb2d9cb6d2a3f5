package sim

// Required are the numbers that every batch of seeds must have checked at least once, with the parts of a number that are
// checked in different ways. A batch in which one of them counts zero has looked at nothing there, and fails.
func Required() []string {
	return []string{
		"G1", "G1 permits", "G1 slots", "G1 lock-delay", "G2", "G3", "G3 file",
		"G4", "G4 sent", "G4 reply", "G4 once", "G4 passed over",
		"G5", "G5 reply", "G5 file", "G5 image", "G5 refused", "G5 state", "G5 twin", "G5 vote", "G5 term", "G5 backup", "G3 restore", "G5 unfinished restore",
		"G6", "G6 read", "G6 watch", "G6 order", "G6 history", "G6 ended holds",
		"G7", "G7 callers", "G7 handed over", "G8", "G8 cancel", "G8 orphans", "G8 ghosts", "G9", "G10", "G10 disk full", "G10 reserve",
		"L1", "L1 sole voter", "L2", "L3", "L3 watch", "L4", "L5",
	}
}

// watcher is what the checkers in this package report to: the World, or a test.
type watcher interface {
	fail(number, format string, args ...any)
	checked(number string)
}

// reporter is the World as package check sees it.
type reporter struct{ w *World }

func (r reporter) Fail(number, format string, args ...any) { r.w.fail(number, format, args...) }
func (r reporter) Checked(number string)                   { r.w.checked(number) }

// Begun counts how often a server has become the leader. Each leader restarts the request quotas.
func (r reporter) Begun() uint64 { return uint64(r.w.counts["a server begins to lead"]) }
