// Package testhook lets dlmtest and the project's tests reach state that is not part of any API.
package testhook

import (
	"context"
	"sync"
)

// Holds returns the contexts of the holds that a *client.Client has of a lock, by token. Package
// client sets it.
var Holds func(client any, lock string) map[uint64][]context.Context

var inflightBytes sync.Map // by data directory

// LimitInflightBytes sets replica.Config.InflightBytes for the server on a data directory.
func LimitInflightBytes(dir string, bytes uint64) { inflightBytes.Store(dir, bytes) }

// InflightBytes returns the limit for a data directory, or 0.
func InflightBytes(dir string) uint64 {
	stored, _ := inflightBytes.Load(dir)
	bytes, _ := stored.(uint64)
	return bytes
}
