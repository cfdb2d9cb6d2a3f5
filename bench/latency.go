package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"dlm/bench/side"
	"dlm/client"
	"dlm/test/kit/delaynet"
	"dlm/test/kit/gap"
)

// latency measures the time that a lock adds to a request, on three members that are one RTT apart.
func (o *options) latency(ctx context.Context) error {
	if len(o.rtts) != 1 {
		return errors.New("latency needs one round-trip time, such as -rtt 30ms")
	}
	network, err := delaynet.Enter(ctx)
	if err != nil {
		return err
	}
	network.SetRTT(o.rtts[0])
	subjects, err := o.latencySubjects()
	if err != nil {
		return err
	}
	return o.withDir(func() error {
		results := side.Latencies{RTT: o.rtts[0]}
		dir := filepath.Join(o.dir, "latency")
		for _, s := range subjects {
			times, err := gap.PairTimes(ctx, s, dir, o.times)
			if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
				return fmt.Errorf("%s: %w", s.Name, err)
			}
			results.Clients = append(results.Clients, side.PairTimes{Client: s.Name, Times: times})
		}
		fmt.Println(results.Table())
		if o.json == "" {
			return nil
		}
		return side.Save(o.json, results)
	})
}

func (o *options) latencySubjects() ([]gap.Subject, error) {
	server := filepath.Join(o.bin, "server")
	awaited, err := gap.DLM(server, gap.Delayed, false)
	if err != nil {
		return nil, err
	}
	background, err := gap.DLM(server, gap.Delayed, false, client.ReleaseInBackground())
	if err != nil {
		return nil, err
	}
	background.Name += side.NotAwaited
	e, err := newThreeEtcds(filepath.Join(o.bin, "peers", "etcd"), gap.Delayed)
	if err != nil {
		return nil, err
	}
	return []gap.Subject{awaited, background, e.subject()}, nil
}
