package machine

import (
	"errors"
	"sort"
	"strings"
	"testing"
	"time"

	"dlm/client/engine"
	"dlm/replica"
	"dlm/sim/internal/observe"
	"dlm/sim/simdisk"
	"dlm/sim/spec"
	"dlm/wal"
)

// misdeed is something that must fail the run of a server and a client, which have not started yet.
type misdeed struct {
	want string // a part of the failure's text
	do   func(*Cluster)
}

// requireFailures commits each misdeed in a cluster of its own, and tells test/mutants what it has
// triggered.
func requireFailures(t *testing.T, misdeeds []misdeed) {
	t.Helper()
	for _, m := range misdeeds {
		c := NewCluster(1, &spec.Config{Clients: 1, DriftPPM: 1000, SegmentBytes: 32 << 10}, nil)
		m.do(c)
		if c.Failure == nil || !strings.Contains(c.Failure.Text, m.want) {
			t.Errorf("the failure is %v, want %q", c.Failure, m.want)
			continue
		}
		t.Attr("failure", c.Failure.Text)
	}
}

type unencodable struct{ Frame }

func (unencodable) MarshalVT() ([]byte, error) { return nil, errors.New("too large") }

func TestClusterRejectsBrokenRuns(t *testing.T) {
	requireFailures(t, []misdeed{
		{"does not encode", func(c *Cluster) { c.Encode(unencodable{}) }},
		{"does not decode", func(c *Cluster) { c.Clients[0].receive(0, 1, []byte{0xff}, false) }},
		{"does not come to rest", func(c *Cluster) {
			var spin func()
			spin = func() { c.After(0, spin) }
			spin()
			c.RunFor(time.Second)
		}},
	})
}

func TestClientRejectsWrongCalls(t *testing.T) {
	// startWith starts the client with an application. Its calls end at once, for lack of a session.
	startWith := func(app func(c *Client, call func() engine.Call)) func(*Cluster) {
		return func(cluster *Cluster) {
			c := cluster.Clients[0]
			c.OnStart = func() { app(c, func() engine.Call { return c.Engine.Release(c.LocalTime(), 1, "a", 1) }) }
			c.Start()
		}
	}
	requireFailures(t, []misdeed{
		{"was never made", startWith(func(_ *Client, call func() engine.Call) { call() })},
		{"have one place", startWith(func(c *Client, call func() engine.Call) {
			id := call()
			for range 2 {
				c.Track(id, observe.Call{}, func(engine.Completion) {})
			}
		})},
		{"makes no progress", startWith(func(c *Client, call func() engine.Call) {
			var again func(engine.Completion)
			again = func(engine.Completion) { c.Track(call(), observe.Call{}, again) }
			again(engine.Completion{})
		})},
	})
}

// recoveryHooks lets a server recover. It has no hooks for what follows.
type recoveryHooks struct{ Hooks }

func (recoveryHooks) BeforeRecovery()          {}
func (recoveryHooks) Recovered(*wal.Recovered) {}

func TestClusterRejectsWrongDirectories(t *testing.T) {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	diskWith := func(c *Cluster, change func(*wal.Snapshot)) *simdisk.Disk {
		snapshot, err := replica.InitialSnapshot(c.InitialState(), observe.FirstMember)
		must(err)
		change(&snapshot)
		must(c.Servers[0].createDirectory(snapshot))
		return c.Servers[0].Disk
	}
	unchanged := func(*wal.Snapshot) {}
	garbage := func(s *wal.Snapshot) { s.Data = []byte("garbage") }
	requireFailures(t, []misdeed{
		{"cannot make its directory", func(c *Cluster) {
			diskWith(c, unchanged)
			c.Servers[0].hasDirectory = false
			c.Servers[0].Join()
		}},
		{"the node cannot start", func(c *Cluster) {
			diskWith(c, garbage)
			c.Servers[0].Hooks = recoveryHooks{}
			c.Servers[0].Start()
		}},
		{"does not open", func(c *Cluster) { c.StartRestored(c.Servers[0].Disk) }},
		{"does not start on a restored directory", func(c *Cluster) { c.StartRestored(diskWith(c, garbage)) }},
		{"nobody leads on a restored directory", func(c *Cluster) {
			c.StartRestored(diskWith(c, func(s *wal.Snapshot) { s.Voters = append(s.Voters, 2, 3) }))
		}},
		{"on a restored directory stops", func(c *Cluster) {
			disk := diskWith(c, unchanged)
			recoversWithin := func(operations int) bool {
				clone := disk.Clone(c.Stream(0))
				clone.StopAfter(operations)
				_, _, err := wal.Open(clone.FS(), observe.DataDir, c.walOptions())
				return err == nil
			}
			disk.StopAfter(sort.Search(1000, recoversWithin))
			c.StartRestored(disk)
		}},
	})
}
