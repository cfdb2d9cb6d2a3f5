package gap

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"dlm/test/kit/delaynet"
)

// Hosts says where the members listen, and where clients and other members reach them.
type Hosts struct{ Listen, Reach string }

// The hosts on the loopback, and on the network of CompareByRTT.
var (
	Loopback = Hosts{"127.0.0.1", "127.0.0.1"}
	Delayed  = Hosts{delaynet.Local, delaynet.Remote}
)

// Addresses returns the address to listen on and the address to dial for the port of free.
func (h Hosts) Addresses(free string) (listen, reach string) {
	_, port, _ := net.SplitHostPort(free)
	return net.JoinHostPort(h.Listen, port), net.JoinHostPort(h.Reach, port)
}

// Sample is the time from one leader's failure to the first grant.
type Sample struct {
	Service string        `json:"service"`
	RTT     time.Duration `json:"rtt_nanos"`
	Failure string        `json:"failure"` // killed or frozen
	Pause   time.Duration `json:"pause_nanos"`
}

// CompareByRTT measures each subject at each RTT, with fresh servers, and prints a Markdown table of
// the time to the first grant after the leader is killed or frozen. Members and clients are all one
// RTT apart. The subjects must use the hosts Delayed.
func CompareByRTT(ctx context.Context, network *delaynet.Network, rtts []time.Duration, subjects []Subject, o Options) error {
	failures := ways[:2]
	header := "| RTT | measured |"
	for _, w := range failures {
		for _, of := range subjects {
			header += fmt.Sprintf(" %s: %s |", w.name, of.Name)
		}
	}
	fmt.Fprintf(o.Out, "Milliseconds until the first grant, %d clients: median (min to max) of %d runs\n\n", o.Clients, o.Times)
	fmt.Fprintf(o.Out, "%s\n|%s\n", header, strings.Repeat("--:|", 2+len(failures)*len(subjects)))
	for _, rtt := range rtts {
		network.SetRTT(rtt)
		measured, err := connectTime()
		if err != nil {
			return err
		}
		cells := make([]string, len(failures)*len(subjects))
		for i, of := range subjects {
			run := o
			run.Dir, run.rtt = filepath.Join(o.Dir, of.Name), rtt
			err := measure(ctx, of, failures, run, func(w int, all []result) {
				cells[w*len(subjects)+i] = spread(values(all, func(r result) time.Duration { return r.first.Round(time.Millisecond) }))
				if o.Record == nil {
					return
				}
				for _, r := range all {
					o.Record(Sample{Service: of.Name, RTT: rtt, Failure: failures[w].name, Pause: r.first})
				}
			})
			if err != nil {
				return fmt.Errorf("at RTT %v: %w", rtt, err)
			}
			if err := os.RemoveAll(run.Dir); err != nil {
				return err
			}
		}
		fmt.Fprintf(o.Out, "| %s | %s | %s |\n", milliseconds(rtt), milliseconds(measured), strings.Join(cells, " | "))
	}
	return nil
}

// connectTime times a TCP handshake over the delayed network, as a control.
func connectTime() (time.Duration, error) {
	l, err := net.Listen("tcp", net.JoinHostPort(Delayed.Listen, "0"))
	if err != nil {
		return 0, err
	}
	defer l.Close()
	_, address := Delayed.Addresses(l.Addr().String())
	began := time.Now()
	c, err := net.DialTimeout("tcp", address, patience)
	if err != nil {
		return 0, err
	}
	return time.Since(began), c.Close()
}
