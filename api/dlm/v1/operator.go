package dlmv1

import "bytes"

// OperatorKey begins the key of an Open for an operator session; the rest of the key is random.
// Such a session is for administrative requests and cannot acquire locks. A client with the operate
// permission can open it even if the cluster's limits or its own quota allow no more sessions.
const OperatorKey = "operator"

// IsOperatorKey reports whether key opens an operator session.
func IsOperatorKey(key []byte) bool { return bytes.HasPrefix(key, []byte(OperatorKey)) }
