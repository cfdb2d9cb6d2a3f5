// Package slew bounds a time daemon's effect on timers, so that callers can still meet deadlines.
//
// A time daemon corrects the wall clock by changing its rate. CLOCK_MONOTONIC, CLOCK_BOOTTIME and
// all timers speed up or slow down with it. Leases are measured with a clock that is never slewed
// (package steady), so a timer may fire early or late relative to a lease:
//
//	steady clock   |----------- d -----------|deadline
//	slewed clock   |--- Least(d) ---|.....|      it advances by at least Least(d) during d
//
// To wait for a deadline, sleep for Nap(d), read the steady clock, and repeat.
package slew

import "time"

// Least returns the minimum by which a slewed clock advances during d, which is 7/8 of d. The kernel
// lets a daemon change the rate by 10 %. chrony slews by up to 83,333 ppm, and systemd-timesyncd by
// 50,000.
func Least(d time.Duration) time.Duration { return d - d/8 }

// short is the duration below which slewing changes a wait by less than the usual lateness of timers.
const short = time.Millisecond

// Nap returns how long to sleep for a deadline that is d away. The sleep does not overshoot, even if
// the timer's clock is slow. Nap returns 0 if d is not positive.
func Nap(d time.Duration) time.Duration {
	if d <= short {
		return max(d, 0)
	}
	return max(Least(d), short)
}
