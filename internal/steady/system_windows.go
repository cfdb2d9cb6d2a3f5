package steady

import (
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// rounding covers the two clocks' unit of 100 ns.
const rounding = time.Millisecond

// Go's monotonic clock is the interrupt time too, but advances only with the timer tick, so it can
// be 16 ms behind. Every Windows that Go runs on has the precise calls.
var (
	realtime     = windows.NewLazySystemDLL("api-ms-win-core-realtime-l1-1-1.dll")
	withSleep    = realtime.NewProc("QueryInterruptTimePrecise")
	withoutSleep = realtime.NewProc("QueryUnbiasedInterruptTimePrecise")
)

// system reads the interrupt time, which the time service does not adjust.
type system struct{}

func (system) awake() time.Duration     { return read(withoutSleep) }
func (system) monotonic() time.Duration { return read(withoutSleep) }
func (system) boottime() time.Duration  { return read(withSleep) }
func (s system) offset() int64          { return int64(s.boottime() - s.monotonic()) }

// read panics if the call is missing: without a clock no lease can be judged.
func read(clock *windows.LazyProc) time.Duration {
	var units uint64
	_, _, _ = clock.Call(uintptr(unsafe.Pointer(&units))) // it returns nothing
	return time.Duration(units) * 100
}
