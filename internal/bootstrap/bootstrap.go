// Package bootstrap has what clients and servers agree on about the RPC Found, besides its messages.
package bootstrap

import "math"

// Inquiry is an expected number of servers that no cluster has. A request with it changes nothing,
// and fails with ALREADY_EXISTS if the server has a cluster or finds one.
const Inquiry = math.MaxUint32

// OnlyJoins is the key of a trailer. A server sets it when it refuses a bootstrap only because its
// --join omits it, so that the client can turn to another server.
const OnlyJoins = "dlm-only-joins"
