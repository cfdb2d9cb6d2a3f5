package dlmv1

import "bytes"

// PinnedKey is the prefix of the key of an Open that creates a pinned session. Another process can take
// such a session over only with an Attach whose key has this prefix too. The rest of the key is random.
// The flag is in the key, and not in a new field, so that every server accepts the request: a cluster
// below Batch.version 11 ignores it.
const PinnedKey = "pinned::"

// IsPinnedKey reports whether key opens a pinned session, or may take one over.
func IsPinnedKey(key []byte) bool { return bytes.HasPrefix(key, []byte(PinnedKey)) }
