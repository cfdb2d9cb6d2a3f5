package steady

import (
	"time"

	"golang.org/x/sys/unix"
)

// rounding covers the conversion of each clock's ticks to nanoseconds.
const rounding = time.Millisecond

// system reads mach_absolute_time and mach_continuous_time. Unlike on Linux, CLOCK_MONOTONIC_RAW is
// the one that counts suspended time.
type system struct{}

func (system) awake() time.Duration     { return read(unix.CLOCK_UPTIME_RAW) }
func (system) monotonic() time.Duration { return read(unix.CLOCK_UPTIME_RAW) }
func (system) boottime() time.Duration  { return read(unix.CLOCK_MONOTONIC_RAW) }
func (s system) offset() int64          { return int64(s.boottime() - s.monotonic()) }

func read(id int32) time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(id, &ts); err != nil {
		// Every macOS that Go runs on has both; without a clock no lease can be judged.
		panic("steady: clock_gettime: " + err.Error())
	}
	return time.Duration(ts.Nano())
}
