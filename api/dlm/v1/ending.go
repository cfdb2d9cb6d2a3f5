package dlmv1

// MaxCloseHolds is the greatest number of holds that a Close may list.
const MaxCloseHolds = 1 << 16

// MaxRevokedListed is the greatest number of holds that the answer to a RevokeSession lists.
const MaxRevokedListed = 1000

// IsLoss reports whether the holder gave the hold up. x may be nil.
func (x *Ending) IsLoss() bool { return x != nil && x.Kind != Ending_KIND_FINISHED }

// HasExitStatus reports whether the ending has an exit status. x may be nil.
func (x *Ending) HasExitStatus() bool { return x != nil && x.ExitStatus != nil }

// NeededVersion returns the first Batch.version that has all of the request's fields. A server of an
// earlier version would stop at the log entry.
func (x *Request) NeededVersion() uint64 {
	if x.needsNamedSlots() {
		if x.needsComparisons() {
			return ComparisonsVersion
		}
		return NamedSlotsVersion
	}
	switch op := x.GetOp().(type) {
	case *Request_ChangePool:
		return 7
	case *Request_Acquire:
		if op.Acquire.GetPool() {
			return 7
		}
		if op.Acquire.GetBehindOwn() || op.Acquire.GetMinHoldNanos() != 0 {
			return 5
		}
	case *Request_Release:
		if op.Release.GetEnding() != nil {
			return 5
		}
	case *Request_Close:
		if op.Close.GetEnding() != nil || len(op.Close.GetHolds()) > 0 {
			return 5
		}
	case *Request_ReportExit:
		return 4
	}
	return 1
}
