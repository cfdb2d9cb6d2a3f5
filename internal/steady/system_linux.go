package steady

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// rounding is how much boottime minus monotonic can vary without a suspend.
const rounding = 0

// system reads the kernel's clocks.
type system struct{}

var origin = time.Now()

func (system) awake() time.Duration     { return read(unix.CLOCK_MONOTONIC_RAW) }
func (system) monotonic() time.Duration { return read(unix.CLOCK_MONOTONIC) }
func (system) boottime() time.Duration  { return read(unix.CLOCK_BOOTTIME) }

func (system) offset() int64 {
	now := time.Now() // both clocks, without a system call
	return now.UnixNano() - int64(now.Sub(origin))
}

// read reads a kernel clock. The call never blocks, so it bypasses Go's scheduler. After an idle
// period, an ordinary system call would wake the scheduler's monitor thread, which costs more than the
// call.
func read(id int32) time.Duration {
	var ts unix.Timespec
	if _, _, err := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, uintptr(id), uintptr(unsafe.Pointer(&ts)), 0); err != 0 {
		// Linux has had all these clocks since 2.6.39. Without a clock, leases cannot be checked.
		panic("steady: clock_gettime: " + err.Error())
	}
	return time.Duration(ts.Nano())
}
