package sqlfencing

import (
	"bufio"
	"context"
	"database/sql"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"dlm/client"
	"dlm/examples/billing"
	"dlm/test/kit/gobuild"
	"dlm/test/kit/postgres"
	"dlm/test/kit/rig"
)

const fleetWorkers, shards = 8, 64

// TestFleet runs examples/billing, the code of docs/election.md, in real processes.
func TestFleet(t *testing.T) {
	if !postgres.Installed() {
		t.Fatal("PostgreSQL is not installed; on Debian, run: apt-get install postgresql")
	}
	server := filepath.Join(t.TempDir(), "server")
	gobuild.Command{Dir: "../.."}.Build(t, server, "./cmd/server")
	ctx, stop := signal.NotifyContext(t.Context(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	t.Cleanup(stop) // as in TestRecipe
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	t.Cleanup(cancel)
	dsn := startPostgreSQL(ctx, t)

	t.Run("fenced", func(t *testing.T) {
		f := startFleet(ctx, t, server, dsn)
		f.replace(f.workers[0], syscall.SIGKILL)
		f.pauseBeforeWrite(f.workers[0]).resume()
		f.killLeader()
		paused := f.pauseBeforeWrite(f.workers[1])
		f.killLeader()
		f.replace(paused, syscall.SIGKILL)
		f.replace(f.workers[0], syscall.SIGTERM)
		if lost, doubled := f.finish(); lost != 0 || doubled != 0 {
			t.Errorf("%d orders have no invoice, and %d have several", lost, doubled)
		}
	})
	t.Run("unfenced", func(t *testing.T) {
		f := startFleet(ctx, t, server, dsn, unfencedVariable+"=1")
		f.pauseBeforeWrite(f.workers[0]).resume()
		if _, doubled := f.finish(); doubled == 0 {
			t.Error("no invoice is doubled without the token check, so the fenced run proves nothing")
		}
	})
}

// fleet is three servers, a database that keeps getting orders, and the workers that bill them.
type fleet struct {
	database
	t          *testing.T
	cluster    *rig.Cluster
	admin      *client.Client
	env        []string
	workers    []*worker
	stopOrders func()
}

type worker struct {
	t   *testing.T
	cmd *exec.Cmd
	in  io.Writer
	out *bufio.Reader
}

func startFleet(ctx context.Context, t *testing.T, server, dsn string, env ...string) *fleet {
	pool, err := sql.Open("postgres", dsn)
	must(t, err)
	t.Cleanup(func() { _ = pool.Close() })
	f := &fleet{database: database{ctx: ctx, pool: pool}, t: t}
	f.exec(t, `DROP TABLE IF EXISTS orders, invoices, shards`, billing.Schema)

	f.cluster, err = rig.NewCluster(server, t.TempDir(), 3)
	must(t, err)
	t.Cleanup(f.cluster.Close)
	must(t, f.cluster.StartAll())
	must(t, f.cluster.Bootstrap(ctx))
	_, err = f.cluster.WaitHealthy(ctx)
	must(t, err)
	servers := strings.Join(f.cluster.Addresses, ",")
	f.admin, err = client.Dial(servers)
	must(t, err)
	t.Cleanup(f.admin.Leave)

	f.env = append(env, "DLM_SERVER="+servers, databaseVariable+"="+dsn)
	for range fleetWorkers {
		f.startWorker()
	}
	f.startOrders()
	f.awaitBalance()
	return f
}

func (f *fleet) startWorker() {
	cmd := exec.CommandContext(f.ctx, os.Args[0])
	cmd.Env, cmd.Stderr, cmd.SysProcAttr = f.env, f.t.Output(), rig.DieWithParent()
	in, err := cmd.StdinPipe()
	must(f.t, err)
	out, err := cmd.StdoutPipe()
	must(f.t, err)
	must(f.t, cmd.Start())
	f.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	f.workers = append(f.workers, &worker{t: f.t, cmd: cmd, in: in, out: bufio.NewReader(out)})
}

// startOrders adds an order to each shard several times a second, so that every fault meets some work.
func (f *fleet) startOrders() {
	stop := make(chan struct{})
	var adding sync.WaitGroup
	adding.Go(func() {
		for number := 1; ; number++ {
			_, err := f.pool.ExecContext(f.ctx, `INSERT INTO orders SELECT shard, $1, shard + 100 FROM shards`, number)
			if err != nil {
				f.t.Error(err)
				return
			}
			select {
			case <-stop:
				return
			case <-time.After(300 * time.Millisecond):
			}
		}
	})
	f.stopOrders = sync.OnceFunc(func() {
		close(stop)
		adding.Wait()
	})
	f.t.Cleanup(f.stopOrders)
}

func (f *fleet) await(what string, done func() bool) {
	f.t.Helper()
	for !done() {
		if f.ctx.Err() != nil {
			f.t.Fatalf("still waiting for %s: %v", what, context.Cause(f.ctx))
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// awaitBalance waits until each running worker has its share, and every shard has made progress since.
func (f *fleet) awaitBalance() {
	f.t.Helper()
	f.await("balance", func() bool {
		info, err := f.admin.GetLock(f.ctx, "orders/partitions")
		must(f.t, err)
		counts := map[string]int{}
		for _, h := range info.GetHolders() {
			counts[h.GetLabel()[strings.LastIndex(h.GetLabel(), " ")+1:]]++ // a label ends with the PID
		}
		for _, w := range f.workers {
			if counts[fmt.Sprint(w.cmd.Process.Pid)] != shards/fleetWorkers {
				return false
			}
		}
		return true
	})
	f.awaitBilled()
}

// awaitBilled waits until all shards have passed the orders that exist now.
func (f *fleet) awaitBilled() {
	f.t.Helper()
	newest := f.number(f.t, `SELECT coalesce(max(number), 0) FROM orders`)
	f.await("invoices", func() bool { return f.number(f.t, `SELECT min(billed) FROM shards`) >= newest })
}

// replace ends a worker, and starts another at once.
func (f *fleet) replace(w *worker, how syscall.Signal) {
	must(f.t, w.cmd.Process.Signal(how))
	f.workers = slices.DeleteFunc(f.workers, func(o *worker) bool { return o == w })
	f.startWorker()
	f.awaitBalance()
}

func (f *fleet) killLeader() {
	leader, err := f.cluster.WaitHealthy(f.ctx)
	must(f.t, err)
	must(f.t, f.cluster.Kill(leader))
	_, err = f.admin.Status(f.ctx) // only a new leader answers
	must(f.t, err)
	f.awaitBilled()
	must(f.t, f.cluster.Start(leader))
}

// pauseBeforeWrite freezes a worker that is about to write an invoice, until another has written it.
func (f *fleet) pauseBeforeWrite(w *worker) *worker {
	must(f.t, w.cmd.Process.Signal(syscall.SIGUSR1))
	var shard, number int64
	_, err := fmt.Fscanln(w.out, &shard, &number)
	must(f.t, err)
	must(f.t, w.cmd.Process.Signal(syscall.SIGSTOP))
	query := fmt.Sprintf(`SELECT count(*) FROM invoices WHERE shard = %d AND number = %d`, shard, number)
	f.await("a successor of the paused worker", func() bool { return f.number(f.t, query) > 0 })
	return w
}

// resume returns when the paused write has reached the database.
func (w *worker) resume() {
	must(w.t, w.cmd.Process.Signal(syscall.SIGCONT))
	_, err := fmt.Fprintln(w.in)
	must(w.t, err)
	_, err = w.out.ReadString('\n')
	must(w.t, err)
}

// finish lets the workers bill the remaining orders, and compares the invoices with them.
func (f *fleet) finish() (lost, doubled int64) {
	f.stopOrders()
	f.awaitBalance()
	const invoicesPerOrder = `SELECT count(*) FROM (
		SELECT count(invoices.shard) AS n FROM orders LEFT JOIN invoices USING (shard, number, amount)
		GROUP BY orders.shard, orders.number) AS counts WHERE `
	lost, doubled = f.number(f.t, invoicesPerOrder+"n = 0"), f.number(f.t, invoicesPerOrder+"n > 1")
	f.t.Logf("%d orders: %d lost, %d doubled", f.number(f.t, `SELECT count(*) FROM orders`), lost, doubled)
	return lost, doubled
}
