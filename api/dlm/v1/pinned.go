package dlmv1

import "bytes"

// PinnedKey begins the key of an Open for a pinned session, and of an Attach that may take one over.
// The rest of the key is random. The mark is in the key so that every server accepts the request:
// a cluster below Batch.version 11 ignores it.
const PinnedKey = "pinned::"

// IsPinnedKey reports whether key opens a pinned session, or may take one over.
func IsPinnedKey(key []byte) bool { return bytes.HasPrefix(key, []byte(PinnedKey)) }
