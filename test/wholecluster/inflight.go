//go:build !release0.3 && !release0.4 && !release0.5

package wholecluster

import "dlm/internal/testhook"

// limitInflight keeps a follower's batches as far below a segment's size as they are by default.
func limitInflight(segmentBytes int64) { testhook.LimitInflightBytes(dataDir, uint64(segmentBytes/10)) }
