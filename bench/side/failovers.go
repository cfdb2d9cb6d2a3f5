package side

import (
	"fmt"
	"slices"
	"time"

	"dlm/test/kit/gap"
)

// replicated are the services that are measured with three servers.
var replicated = []string{"dlm", "etcd"}

// Failovers are the pauses after leaders failed.
type Failovers struct {
	Samples []gap.Sample `json:"samples"`
}

func (f Failovers) rtts() (all []time.Duration) {
	for _, s := range f.Samples {
		all = append(all, s.RTT)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// pause returns the milliseconds until the first grant, and the number of samples.
func (f Failovers) pause(service, failure string, rtt time.Duration) (Spread, int) {
	var all []float64
	for _, s := range f.Samples {
		if s.Service == service && s.Failure == failure && s.RTT == rtt {
			all = append(all, s.Pause.Seconds()*1000)
		}
	}
	pause, _ := spread(all)
	return pause, len(all)
}

func (f Failovers) rounds() (n int) {
	for _, rtt := range f.rtts() {
		_, n = f.pause("dlm", "killed", rtt)
	}
	return n
}

func (f Failovers) table() string {
	table := header(0, "RTT", "killed: dlm", "killed: etcd", "frozen: dlm", "frozen: etcd")
	for _, rtt := range f.rtts() {
		cells := []string{fmt.Sprintf("%d ms", rtt.Milliseconds())}
		for _, failure := range []string{"killed", "frozen"} {
			for _, service := range replicated {
				p, _ := f.pause(service, failure, rtt)
				cells = append(cells, p.wholeNumbers())
			}
		}
		table += row(cells...)
	}
	return table
}
