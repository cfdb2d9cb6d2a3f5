package pace

import (
	"net"
	"time"
)

// CPUTime returns how much CPU time the server on l has used. ok is false if the system cannot tell.
func CPUTime(l net.Listener) (used time.Duration, ok bool) {
	if simulated, ok := l.(interface{ CPUTime() time.Duration }); ok {
		return simulated.CPUTime(), true
	}
	return processCPUTime()
}
