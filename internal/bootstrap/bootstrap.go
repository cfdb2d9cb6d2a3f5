// Package bootstrap has what clients and servers agree on about the RPC Found, which bootstraps a
// cluster, besides its messages.
package bootstrap

import "math"

// Inquiry is a special value for the request's expected number of servers, which no cluster can have. A
// request with it changes nothing, and fails with ALREADY_EXISTS if the server has a cluster or
// discovers one.
const Inquiry = math.MaxUint32

// OnlyJoins is the key of a gRPC trailer. A server sets it when it refuses a bootstrap only because its
// own address is not in its --join list, so that the client can turn to another server.
const OnlyJoins = "dlm-only-joins"
