package main

import (
	"os"
	"runtime"
)

// ensureTwoProcessors raises GOMAXPROCS to 2, unless the user has set it. An fsync occupies one of Go's
// processors, and the other must send heartbeats and read requests meanwhile. The kernel can run both on
// one core, because the fsync only waits.
func ensureTwoProcessors() {
	if runtime.GOMAXPROCS(0) < 2 && os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(2)
	}
}
