package dlmv1

// NeededVersion returns the first Batch.version that has all of the request's fields, or 0 if every
// running cluster has them. A server of an earlier version would stop at the log entry.
func (x *Request) NeededVersion() uint64 {
	if x.needsComparisons() {
		return ComparisonsVersion
	}
	return 0
}
