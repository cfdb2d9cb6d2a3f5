//go:build !linux

package main

import "context"

func takeTurn(context.Context, string, uint64) (done func()) { return func() {} }
