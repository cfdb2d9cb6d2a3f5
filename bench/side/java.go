package side

import (
	"context"
	"errors"
	"time"
)

// Java compares the Java libraries. It is not one of Parts: its section names its own commit and
// machine, so that it can be measured alone.
var Java = Part{Name: "java", File: "java.json"}

// JavaPlan says how to measure the Java libraries.
type JavaPlan struct {
	Libraries []JavaLibrary
	Classpath string
	Rounds    int
	Warming   time.Duration // of each JVM, before the first round
	Duration  time.Duration // of a cell
	Warmup    time.Duration // before each cell
	Dir       string        // the servers' data
	Log       func(format string, args ...any)
}

// JavaLibrary is a library that the load generator knows by its name, and its server.
type JavaLibrary struct {
	About
	Service *Service
}

type javaWorkload struct {
	RowAbout
	command string
}

var (
	oneThread     = javaWorkload{RowAbout{"pairs-1", "Uncontended pairs, 1 thread"}, "pairs 1"}
	manyThreads   = javaWorkload{RowAbout{"pairs-64", "Uncontended pairs, 64 threads"}, "pairs 64"}
	oneLock       = javaWorkload{RowAbout{"handoff-8", "One lock, 8 clients"}, "handoff 8"}
	javaWorkloads = []javaWorkload{oneThread, manyThreads, oneLock}
)

// Measure gives each library one JVM and one server for all rounds. Idle ones are not paused,
// because their sessions would expire.
func (p JavaPlan) Measure(ctx context.Context) (results Results, err error) {
	results.Settings = Settings{Rounds: p.Rounds, Warming: p.Warming.Seconds(), Seconds: p.Duration.Seconds(), Warmup: p.Warmup.Seconds()}
	for _, w := range javaWorkloads {
		results.Rows = append(results.Rows, w.RowAbout)
	}
	var servers []*Running
	var clients []*jvm
	defer func() {
		for _, client := range clients {
			client.stop()
		}
		for _, server := range servers {
			err = errors.Join(err, server.Stop())
		}
	}()
	for _, library := range p.Libraries {
		service := library.Service
		version, err := service.Version()
		if err != nil {
			return results, err
		}
		results.Peers = append(results.Peers, library.About)
		results.Services = append(results.Services, About{Name: service.Name, How: service.Setup, Version: version})
		server, err := service.Run(ctx, p.Dir)
		if err != nil {
			return results, err
		}
		servers = append(servers, server)
		client, err := startJVM(ctx, p.Classpath, library.Name, server)
		if err != nil {
			return results, err
		}
		clients = append(clients, client)
	}
	if err := p.warm(clients); err != nil {
		return results, err
	}
	results.Cells, err = p.runRounds(clients)
	return results, err
}

// warm gives half of its time to 64 threads, because the JIT compiler counts calls. The other
// workloads come in between, or their new branches would later invalidate the compiled code.
func (p JavaPlan) warm(clients []*jvm) error {
	p.Log("warming each JVM for %v", p.Warming)
	steps := []javaWorkload{oneLock, manyThreads, oneThread, manyThreads, oneLock, manyThreads, manyThreads, oneLock, manyThreads, oneThread}
	for _, w := range steps {
		for _, client := range clients {
			if _, err := client.measure(w, 0, p.Warming/time.Duration(len(steps))); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p JavaPlan) runRounds(clients []*jvm) (cells []Cell, err error) {
	for round := 1; round <= p.Rounds; round++ {
		p.Log("round %d of %d", round, p.Rounds)
		for _, w := range shuffled(javaWorkloads) {
			for _, client := range shuffled(clients) {
				c, err := client.measure(w, p.Warmup, p.Duration)
				if err != nil {
					return nil, err
				}
				p.Log("  %-10s %-9s %7.0f pairs/s  CPU µs: server %6.1f, client %6.1f  compiling %3.0f%%",
					c.Workload, c.Peer, c.Run.Rate, c.Run.ServerCPU, c.Run.ClientCPU, 100*c.Compiling)
				c.Round = round
				cells = append(cells, c)
			}
		}
	}
	return cells, nil
}
