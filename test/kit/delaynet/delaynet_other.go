//go:build !linux

package delaynet

import (
	"context"
	"errors"
	"time"
)

// Network exists only on Linux.
type Network struct{}

// Enter fails on this system.
func Enter(context.Context) (*Network, error) {
	return nil, errors.New("a delayed network needs Linux")
}

// SetRTT does nothing.
func (*Network) SetRTT(time.Duration) {}
