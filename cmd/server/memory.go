package main

import (
	"log/slog"
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"
)

// heapShare is the part of the allowed memory, in percent, that the collector works harder to stay below. The rest is for what it does
// not count.
const heapShare = 90

// boundMemory tells the collector what the process's control group allows: it would let the heap double, and the system would kill the
// server for it, again and again at each start. GOMEMLIMIT wins.
func boundMemory(env environment, logger *slog.Logger) {
	if env["GOMEMLIMIT"] != "" {
		return
	}
	if allowed := allowedMemory("/"); allowed < math.MaxInt64 {
		debug.SetMemoryLimit(allowed / 100 * heapShare)
		logger.Debug("set the garbage collector's memory limit from the cgroup limit", "allowed_bytes", allowed, "heap_percent", heapShare)
	}
}

// allowedMemory is the lowest limit of the process's control group and of those above it, in bytes. root is "/", but for tests.
func allowedMemory(root string) int64 {
	const mount = "sys/fs/cgroup"
	groups, err := os.ReadFile(path.Join(root, "proc/self/cgroup"))
	if err != nil {
		return math.MaxInt64
	}
	least := int64(math.MaxInt64)
	for line := range strings.Lines(string(groups)) {
		part := strings.SplitN(strings.TrimSpace(line), ":", 3) // number, controllers, group
		if len(part) < 3 {
			continue
		}
		var top, file string
		switch part[1] {
		case "":
			top, file = path.Join(root, mount), "memory.max"
		case "memory":
			top, file = path.Join(root, mount, "memory"), "memory.limit_in_bytes"
		default:
			continue
		}
		for group := path.Join("/", part[2]); ; group = path.Dir(group) {
			// "max", and groups that cannot be seen from within a container, have no number.
			text, _ := os.ReadFile(path.Join(top, group, file))
			if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && n > 0 {
				least = min(least, n)
			}
			if group == "/" {
				break
			}
		}
	}
	if least > 1<<60 { // how the first version says that there is none
		return math.MaxInt64
	}
	return least
}
