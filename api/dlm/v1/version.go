package dlmv1

// RefuseNamedPoolVersion is the first Batch.version with Acquire.refuse_named_pool.
const RefuseNamedPoolVersion = 11

// DevicesVersion is the first Batch.version with Acquire.even_disabled, ChangePool.merge and DisableHeld.
const DevicesVersion = 12

// NeededVersion returns the first Batch.version that has all of the request's fields, or 0 if every
// running cluster has them. A server of an earlier version would stop at the log entry.
func (x *Request) NeededVersion() uint64 {
	switch {
	case x.GetAcquire().GetEvenDisabled(), x.GetChangePool().GetMerge(), x.GetDisableHeld() != nil:
		return DevicesVersion
	case x.GetAcquire().GetRefuseNamedPool():
		return RefuseNamedPoolVersion
	case x.GetChangePool().NeedsReasons():
		return ReasonsVersion
	}
	return 0
}
