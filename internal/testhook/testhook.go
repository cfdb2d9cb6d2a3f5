// Package testhook lets dlmtest see state of the client library that is not part of its API.
package testhook

import "context"

// Holds returns the contexts of the holds that a *client.Client has of a lock, by token. Package
// client sets it.
var Holds func(client any, lock string) map[uint64][]context.Context
