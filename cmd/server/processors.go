package main

import (
	"os"
	"runtime"
)

// ensureTwoProcessors lets requests be read during a sync, which keeps one of Go's processors. With
// only one, no batch would form. The kernel can run both on one core, because the sync only waits.
func ensureTwoProcessors() {
	if runtime.GOMAXPROCS(0) < 2 && os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(2)
	}
}
