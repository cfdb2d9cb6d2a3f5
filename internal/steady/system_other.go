//go:build !linux && !darwin && !windows

package steady

import (
	"sync"
	"time"
)

// rounding is the smallest step of the wall clock that counts as a suspend.
const rounding = time.Second

// system has only Go's clocks. It takes every forward step of the wall clock for a suspend, so
// setting the time can end a lease early, but never prolongs one.
type system struct{}

var origin = time.Now()

var steps struct {
	sync.Mutex
	offset, total time.Duration
}

func (system) awake() time.Duration      { return time.Since(origin) }
func (system) monotonic() time.Duration  { return time.Since(origin) }
func (s system) boottime() time.Duration { return time.Duration(s.offset()) + s.monotonic() }

func (system) offset() int64 {
	steps.Lock()
	defer steps.Unlock()
	now := time.Now()
	offset := now.Round(0).Sub(origin) - now.Sub(origin)
	if step := offset - steps.offset; step > rounding {
		steps.total += step
	}
	steps.offset = offset
	return int64(steps.total)
}
