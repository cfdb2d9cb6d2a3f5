// Package steady provides clocks that no time daemon adjusts. Leases and log timestamps are
// measured with them.
//
// A time daemon (chrony, systemd-timesyncd, ntpd) corrects the wall clock by slewing it, which also
// changes the rate of CLOCK_MONOTONIC and CLOCK_BOOTTIME by up to 10%. CLOCK_MONOTONIC_RAW runs at
// the hardware's rate, whose error is within the cluster's drift bound. It stops while the machine
// is suspended, so a client adds the suspended time for its leases. The two slewed clocks are
// slewed equally, so their difference is exactly that time:
//
//	CLOCK_MONOTONIC_RAW                        Awake, for servers: cluster time may pause
//	 + (CLOCK_BOOTTIME - CLOCK_MONOTONIC)      the total time suspended
//	 + 3 s per suspend seen by this process    Now, for clients: leases run during a suspend
//
// The 3 s are for machines whose clock stops during a suspend. The kernel then consults the
// real-time clock, which has a resolution of one second, and allows up to two more seconds for
// adjustments of the wall clock in the meantime.
//
// Reading the difference on every call would take three system calls. But a suspend also shifts the
// wall clock relative to the monotonic clock, and both of those are cheap to read. The package
// reads the difference only when their offset has changed.
//
// macOS and Windows each have a pair of unslewed clocks, of which one counts suspended time. The
// same sum is made from those. Any other system has only Go's clocks: see system_other.go.
package steady
