package fleet

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/certs"
	"dlm/test/kit/rig"
	"dlm/wire"
)

// A real crowd has a processor for each client, so its handshakes reach the server faster than one
// machine can compute them. This crowd therefore prepares every ClientHello first, and then only
// connects and sends. It is a process of its own, or it would delay the fleet's renewals on the clients' side.

// With these variables in its environment, the program is the crowd.
const (
	crowdTarget = "DLM_FLEET_CROWD_TARGET"
	crowdDir    = "DLM_FLEET_CROWD_DIR"
)

const (
	crowdPerMillisecond = 10 // connections
	crowdPatience       = 30 * time.Second
)

// prepareCrowd starts the crowd's process. release makes it connect, and returns its report.
func prepareCrowd(ctx context.Context, target, dir string) (release func() (string, error), err error) {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), crowdTarget+"="+target, crowdDir+"="+dir)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, rig.DieWithParent()
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	lines := bufio.NewReader(out)
	if _, err := lines.ReadString('\n'); err != nil {
		return nil, fmt.Errorf("the crowd did not start: %w", cmd.Wait())
	}
	return func() (string, error) {
		_ = in.Close()
		report, _ := lines.ReadString('\n')
		return strings.TrimSpace(report), cmd.Wait()
	}, nil
}

// beCrowd prints a line when it is prepared, connects when its input ends, and prints its report.
func beCrowd(target, dir string, size int) error {
	store, err := certs.Open(rig.MutualTLSIn(dir).Client, func(error) {})
	if err != nil {
		return err
	}
	var prepared, done sync.WaitGroup
	var greeted atomic.Int64
	turns, conns := make(chan struct{}), make([]lateConn, size)
	for i := range conns {
		late := &conns[i]
		*late = lateConn{target: target, prepared: &prepared, turns: turns}
		prepared.Add(1)
		done.Go(func() {
			var first dlmv1.ServerFrame
			conn, err := wire.Begin(tls.Client(late, store.Now().ClientConfig("localhost")), 1<<20)
			if err == nil && conn.Recv(&first) == nil && first.GetHello() != nil {
				greeted.Add(1)
			}
		})
	}
	prepared.Wait()
	fmt.Println("prepared")
	_, _ = io.Copy(io.Discard, os.Stdin)
	began := time.Now()
	for i := range conns {
		turns <- struct{}{}
		if i%crowdPerMillisecond == 0 {
			time.Sleep(time.Until(began.Add(time.Duration(i/crowdPerMillisecond) * time.Millisecond)))
		}
	}
	done.Wait()
	defer runtime.KeepAlive(conns) // they stay open
	fmt.Printf("%d of them served within %.1f s\n", greeted.Load(), time.Since(began).Seconds())
	return nil
}

// lateConn connects when it is first written to, and has been given a turn.
type lateConn struct {
	net.Conn
	target   string
	prepared *sync.WaitGroup
	turns    <-chan struct{}
}

func (c *lateConn) Write(b []byte) (n int, err error) {
	if c.Conn == nil {
		c.prepared.Done()
		<-c.turns
		if c.Conn, err = net.DialTimeout("tcp", c.target, crowdPatience); err != nil {
			return 0, err
		}
		_ = c.SetDeadline(time.Now().Add(crowdPatience))
	}
	return c.Conn.Write(b)
}
