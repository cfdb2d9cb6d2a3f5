package main

import (
	"os"
	"runtime"
)

// ensureTwoProcessors lets heartbeats be sent and requests be read during a sync, which keeps one of
// Go's processors. The kernel can run both on one core, because the sync only waits.
func ensureTwoProcessors() {
	if runtime.GOMAXPROCS(0) < 2 && os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(2)
	}
}
