package fleet

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// clockTick is the unit of the processor times in /proc.
const clockTick = 10 * time.Millisecond

// usage is what a process has used.
type usage struct {
	resident    int // bytes
	cpu         time.Duration
	descriptors int
}

func usageOf(pid int) (usage, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return usage{}, err
	}
	// proc(5) numbers the fields from 1, and the second is a name in parentheses.
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	field := func(number int) int {
		n, _ := strconv.Atoi(fields[number-3])
		return n
	}
	const userTime, systemTime, residentPages = 14, 15, 24
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	return usage{field(residentPages) * os.Getpagesize(), time.Duration(field(userTime)+field(systemTime)) * clockTick, len(open)}, err
}

// Scheduling is how long the threads of a process ran, and how long they waited for a core.
type Scheduling struct {
	Ran    time.Duration `json:"ran_nanos"`
	Waited time.Duration `json:"waited_nanos"`
}

// schedulingOf returns zeros if the kernel keeps no such statistics.
func schedulingOf(pid int) (sum Scheduling) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	for _, path := range threads {
		text, _ := os.ReadFile(path) // the thread may have ended
		var s Scheduling
		if _, err := fmt.Sscan(string(text), &s.Ran, &s.Waited); err == nil {
			sum.Ran += s.Ran
			sum.Waited += s.Waited
		}
	}
	return sum
}

// connectionsOpened returns how many TCP connections were attempted in this network namespace. That
// includes refused ones, and those that followers make for their clients.
func connectionsOpened() (int, error) {
	snmp, err := os.ReadFile("/proc/net/snmp")
	if err != nil {
		return 0, err
	}
	column := -1
	for line := range strings.Lines(string(snmp)) {
		fields := strings.Fields(line)
		if column >= 0 {
			return strconv.Atoi(fields[column])
		}
		column = slices.Index(fields, "ActiveOpens")
	}
	return 0, errors.New("/proc/net/snmp has no ActiveOpens")
}
