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

// heapShare is the garbage collector's soft limit, in percent of the allowed memory. The rest is for
// memory that the collector does not count.
const heapShare = 90

// boundMemory sets the garbage collector's memory limit from the cgroup limit, unless GOMEMLIMIT is
// set. Otherwise the collector would let the heap double, and the kernel would kill the server after
// every start.
func boundMemory(env environment, logger *slog.Logger) {
	if env["GOMEMLIMIT"] != "" {
		return
	}
	if allowed := allowedMemory("/"); allowed < math.MaxInt64 {
		debug.SetMemoryLimit(allowed / 100 * heapShare)
		logger.Debug("set the garbage collector's memory limit from the cgroup limit", "allowed_bytes", allowed, "heap_percent", heapShare)
	}
}

// allowedMemory returns the lowest memory limit, in bytes, of the process's cgroup and its ancestors.
// root is "/" except in tests.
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
			// Skip "max", and cgroups that are not visible from within a container.
			text, _ := os.ReadFile(path.Join(top, group, file))
			if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && n > 0 {
				least = min(least, n)
			}
			if group == "/" {
				break
			}
		}
	}
	if least > 1<<60 { // cgroup v1 reports "no limit" as a huge number
		return math.MaxInt64
	}
	return least
}
