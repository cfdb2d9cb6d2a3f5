package machine

import (
	"dlm/core"
	"dlm/replica"
	"dlm/sim/internal/observe"
	"dlm/sim/simdisk"
	"dlm/wal"
)

// StartRestored runs a single server on a restored disk until it leads and is idle. It is outside the
// cluster, and takes no simulated time. If that fails, so does the run.
func (c *Cluster) StartRestored(disk *simdisk.Disk) (table *core.Core, store *wal.Store, ok bool) {
	store, rec, err := wal.Open(disk.FS(), observe.DataDir, c.walOptions())
	if err != nil {
		c.Fail("G5", "a restored directory does not open: %v", err)
		return nil, nil, false
	}
	node, err := replica.Start(replica.Config{MemberID: observe.FirstMember}, rec, 0)
	if err != nil {
		c.Fail("G5", "a server does not start on a restored directory: %v", err)
		return nil, nil, false
	}
	for range 1000 {
		effects := node.Flush(0)
		if effects.Err != nil {
			c.Fail("G5", "a server on a restored directory stops: %v", effects.Err)
			return nil, nil, false
		}
		if effects.Log != nil {
			node.LogDone(0, effects.Log.Run(store))
		}
		if effects.File != nil {
			node.FileDone(0, effects.File.Run(store))
		}
		if effects.Log == nil && effects.File == nil && node.Leading() {
			return node.Core(), store, true
		}
	}
	c.Fail("L5", "nobody leads on a restored directory")
	return nil, nil, false
}
