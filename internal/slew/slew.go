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

// Least is the least that a slewed clock counts while d passes: 7/8 of it. The kernel lets a daemon set the rate by 10 %; chrony slews
// by up to 83,333 ppm, systemd-timesyncd by 50,000.
func Least(d time.Duration) time.Duration { return d - d/8 }

// short is a wait that a slewed clock prolongs by no more than timers are late anyway.
const short = time.Millisecond

// Nap is how long to sleep when something is due in d: not past it, even if the timer's clock is slow. What is due or past needs no
// sleep.
func Nap(d time.Duration) time.Duration {
	if d <= short {
		return max(d, 0)
	}
	return max(Least(d), short)
}
