package frameworks

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"dlm/test/kit/postgres"
	"dlm/test/kit/rig"
)

// database is a private server with its default settings. It listens on loopback, because JDBC
// drivers need further libraries for a Unix socket.
type database struct {
	name      string
	url       string // for JDBC
	snapshots bool   // whether its default isolation level is above READ COMMITTED
}

const installDatabases = "is not installed; on Debian, run: apt-get install postgresql mariadb-server-core"

func startPostgreSQL(t *testing.T) database {
	if !postgres.Installed() {
		t.Fatal("PostgreSQL", installDatabases)
	}
	address, port := freeAddress(t)
	argv := append(postgres.New(t).Server(), "-c", "listen_addresses=127.0.0.1", "-p", port)
	serve(t, exec.Command(argv[0], argv[1:]...), address, syscall.SIGINT)
	return database{name: "PostgreSQL", url: "jdbc:postgresql://" + address + "/postgres?user=test"}
}

func startMariaDB(t *testing.T) database {
	program, err := exec.LookPath("mariadbd")
	if err != nil {
		program, err = exec.LookPath("/usr/sbin/mariadbd") // an ordinary user's PATH lacks it
	}
	if err != nil {
		t.Fatal("MariaDB", installDatabases)
	}
	dir := t.TempDir()
	check(t, os.Mkdir(filepath.Join(dir, "bank"), 0o700)) // an empty database
	address, port := freeAddress(t)
	server := exec.Command(program, "--no-defaults", "--datadir="+dir, "--tmpdir="+dir, "--socket=socket",
		"--bind-address=127.0.0.1", "--port="+port, "--skip-grant-tables",
		"--innodb-log-file-size=8M", "--innodb-buffer-pool-size=16M", "--innodb-flush-log-at-trx-commit=0")
	if os.Getuid() == 0 {
		server.Args = append(server.Args, "--user=root")
	}
	serve(t, server, address, syscall.SIGKILL)
	return database{name: "MariaDB", url: "jdbc:mariadb://" + address + "/bank?user=root", snapshots: true}
}

func freeAddress(t *testing.T) (address, port string) {
	addresses, err := rig.FreeAddresses(1)
	check(t, err)
	_, port, err = net.SplitHostPort(addresses[0])
	check(t, err)
	return addresses[0], port
}

// serve runs a server until the test ends, and returns its log's path once it accepts connections.
func serve(t *testing.T, server *exec.Cmd, address string, stop syscall.Signal) string {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, err)
	defer log.Close()
	server.Stdout, server.Stderr = log, log
	server.SysProcAttr = rig.DieWithParent()
	check(t, server.Start())
	exited := make(chan struct{})
	go func() {
		_ = server.Wait()
		close(exited)
	}()
	t.Cleanup(func() {
		_ = server.Process.Signal(stop)
		<-exited
		if t.Failed() {
			text, _ := os.ReadFile(log.Name())
			t.Logf("the log of %s ends with:\n%s", server, text[max(0, len(text)-6000):])
		}
	})
	for giveUp := time.After(waitLimit); ; {
		if conn, err := net.Dial("tcp", address); err == nil {
			_ = conn.Close()
			return log.Name()
		}
		select {
		case <-exited:
			t.Fatalf("%s has exited", server.Path)
		case <-giveUp:
			t.Fatalf("%s does not listen on %s", server.Path, address)
		case <-time.After(50 * time.Millisecond):
		}
	}
}
