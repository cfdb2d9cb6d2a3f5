package loadgen

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// meter is a reading of the cumulative CPU times and counters.
type meter struct {
	client, server time.Duration // CPU time
	changes        uint64
}

func (m meter) since(before meter) meter {
	return meter{m.client - before.client, m.server - before.server, m.changes - before.changes}
}

func (j Job) read() (m meter, err error) {
	if m.client, err = ownCPU(); err != nil {
		return m, fmt.Errorf("bench: CPU time: %w", err)
	}
	if j.Changes != nil {
		m.changes = j.Changes()
	}
	if j.ServerCPU != nil {
		m.server, err = j.ServerCPU()
	}
	return m, err
}

// serverCPU asks the server at its admin address.
func serverCPU(admin string) (time.Duration, error) {
	http := http.Client{Timeout: 5 * time.Second}
	r, err := http.Get("http://" + admin + "/metrics")
	if err != nil {
		return 0, fmt.Errorf("bench: cannot read the server's metrics at %s (its --admin address): %w", admin, err)
	}
	defer r.Body.Close()
	b, err := io.ReadAll(io.LimitReader(r.Body, 8<<20))
	if err != nil {
		return 0, fmt.Errorf("bench: cannot read the server's metrics at %s: %w", admin, err)
	}
	for line := range strings.Lines(string(b)) {
		if value, ok := strings.CutPrefix(line, "process_cpu_seconds_total "); ok {
			seconds, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			if err != nil {
				return 0, fmt.Errorf("bench: cannot read the server's metrics at %s: %w", admin, err)
			}
			return time.Duration(seconds * float64(time.Second)), nil
		}
	}
	return 0, fmt.Errorf("bench: %s reports no CPU time; is it the server's --admin address?", admin)
}
