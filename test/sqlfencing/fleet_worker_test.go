package sqlfencing

// The test's binary is also the worker process of fleet_test.go.

import (
	"bufio"
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lib/pq"

	"dlm/client"
	"dlm/examples/billing"
)

const (
	databaseVariable = "BILLING_DATABASE" // makes the process a worker
	unfencedVariable = "BILLING_UNFENCED"
	workerTTL        = 3 * time.Second
)

func TestMain(m *testing.M) {
	if dsn := os.Getenv(databaseVariable); dsn != "" {
		log.Print(runWorker(dsn))
		return
	}
	m.Run()
}

func runWorker(dsn string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	c, err := client.DialEnv(client.WithSession(client.WithTTL(workerTTL)))
	if err != nil {
		return err
	}
	defer c.Close()
	connector, err := pq.NewConnector(dsn)
	if err != nil {
		return err
	}
	pausing := &pausingConnector{Connector: connector, requests: make(chan os.Signal, 1)}
	signal.Notify(pausing.requests, syscall.SIGUSR1)
	db := sql.OpenDB(pausing)
	defer db.Close()
	db.SetMaxOpenConns(3)
	db.SetMaxIdleConns(3)
	return billing.Run(ctx, c, db)
}

// pausingConnector lets the test pause a worker at the worst moment: after its last look at the context,
// and before its write. After SIGUSR1, the next write prints its shard and number, and waits for a line.
type pausingConnector struct {
	driver.Connector
	requests chan os.Signal
}

func (p *pausingConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := p.Connector.Connect(ctx)
	return pausingConn{conn, p.requests}, err
}

type pausingConn struct {
	driver.Conn
	requests chan os.Signal
}

func (c pausingConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if strings.Contains(query, "INSERT INTO invoices") {
		if os.Getenv(unfencedVariable) != "" {
			query = strings.Replace(query, "fence = $1", "$1::bigint > 0", 1)
		}
		select {
		case <-c.requests:
			fmt.Println(args[1].Value, args[2].Value)
			_, _ = bufio.NewReader(os.Stdin).ReadString('\n')
			defer fmt.Println("written")
			ctx = context.WithoutCancel(ctx)
		default:
		}
	}
	return c.Conn.(driver.QueryerContext).QueryContext(ctx, query, args)
}
