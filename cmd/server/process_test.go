package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"dlm/client"
)

// asProcess has the test's program be the server: signals, standard error and limits are a whole process's.
const asProcess = "TEST_AS_SERVER"

func TestMain(m *testing.M) {
	if os.Getenv(asProcess) != "" {
		main()
	}
	// Only the end of the process ends a recovery that run has given up. It would still log, and
	// keep its directory locked.
	recoveryPatience = time.Hour
	os.Exit(m.Run())
}

// process runs the server as a process of its own. What it says goes where the caller has set it to go.
func process(t *testing.T, set func(*exec.Cmd), args ...string) *exec.Cmd {
	t.Helper()
	c := exec.Command(os.Args[0], args...)
	c.Dir, c.Env = t.TempDir(), append(os.Environ(), asProcess+"=1")
	set(c)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Process.Kill(); _ = c.Wait() })
	return c
}

// term stops a process, which has to end in order.
func term(t *testing.T, c *exec.Cmd, log func() string) {
	t.Helper()
	if err := c.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := c.Wait(); err != nil {
		t.Errorf("the server ended with %v:\n%s", err, log())
	}
}

func onFreePorts(dir string) []string {
	return []string{"--data", dir, "--listen", "127.0.0.1:0", "--log-level", "debug"}
}

// A closed terminal, or logrotate, sends SIGHUP.
func TestHangupDoesNotStop(t *testing.T) {
	var log buffer
	c := process(t, func(c *exec.Cmd) { c.Stderr = &log }, onFreePorts(t.TempDir())...)
	log.waitFor(t, "msg=serving")
	for range 2 {
		if err := c.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		log.waitFor(t, "ignoring SIGHUP")
	}
	term(t, c, log.String)
	if !strings.Contains(log.String(), "msg=stopped") {
		t.Errorf("no orderly stop:\n%s", log.String())
	}
}

// Whoever reads the log goes away (tee, a log shipper): the lines are lost, and nothing else.
func TestLogReaderGoesAway(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	c := process(t, func(c *exec.Cmd) { c.Stderr = w }, onFreePorts(t.TempDir())...)
	_ = w.Close()
	var log buffer
	b := make([]byte, 4096)
	for !strings.Contains(log.String(), "msg=serving") {
		n, err := r.Read(b)
		if err != nil {
			t.Fatalf("%v after:\n%s", err, log.String())
		}
		_, _ = log.Write(b[:n])
	}
	_ = r.Close()
	if err := c.Process.Signal(syscall.SIGHUP); err != nil { // it logs a line
		t.Fatal(err)
	}
	term(t, c, log.String)
}

// stuck is a reader that can be held.
type stuck struct {
	buffer
	turn chan error // one write a turn, with this outcome
}

func (s *stuck) Write(p []byte) (int, error) {
	if err := <-s.turn; err != nil {
		return 0, err
	}
	return s.buffer.Write(p)
}

// A log that nobody reads holds nobody up, and tells afterwards how much of it is missing.
func TestLogThatBlocks(t *testing.T) {
	reader := &stuck{turn: make(chan error)}
	o := newOutlet(reader)
	o.sayLost(func(to io.Writer, lost int) {
		if _, err := io.WriteString(to, strings.Repeat("lost\n", lost)); err != nil {
			t.Error(err)
		}
	})
	line := []byte(strings.Repeat("x", outletBytes/4-1) + "\n")
	wrote := 0
	dropped := func() int {
		o.mu.Lock()
		defer o.mu.Unlock()
		return o.lost
	}
	for dropped() < 3 {
		if n, err := o.Write(line); n != len(line) || err != nil {
			t.Fatal(n, err)
		}
		wrote++
	}
	close(reader.turn)
	o.end(time.Minute)
	if got, lost := strings.Count(reader.String(), "x\n"), strings.Count(reader.String(), "lost\n"); lost < 3 || got+lost != wrote {
		t.Errorf("of %d lines %d came, and %d were said to be lost", wrote, got, lost)
	}

	held := newOutlet(&stuck{turn: make(chan error)})
	_, _ = held.Write(line)
	held.end(time.Millisecond) // does not wait for ever
}

// What cannot be written is counted too.
func TestLogThatFails(t *testing.T) {
	reader := &stuck{turn: make(chan error)}
	o := newOutlet(reader)
	o.sayLost(func(to io.Writer, lost int) { fmt.Fprintf(to, "%d lost\n", lost) })
	_, _ = o.Write([]byte("one\ntwo\n"))
	reader.turn <- io.ErrClosedPipe
	_, _ = o.Write([]byte("three\n"))
	reader.turn <- io.ErrClosedPipe
	_, _ = o.Write([]byte("four\n"))
	close(reader.turn)
	o.end(time.Minute)
	if got := reader.String(); got != "3 lost\nfour\n" {
		t.Errorf("got %q", got)
	}
}

// A service manager that waits for it learns when the server serves, and when it stops.
func TestNotifiesServiceManager(t *testing.T) {
	socket := t.TempDir() + "/notify"
	said := listenAsManager(t, socket)
	s := launch(t, map[string]string{"NOTIFY_SOCKET": socket}, onFreePorts(t.TempDir())...)
	if got := said(); !strings.HasPrefix(got, "READY=1\nSTATUS=serving on 127.0.0.1:") {
		t.Errorf("first %q", got)
	}
	s.stop()
	if got := said(); got != "STOPPING=1" {
		t.Errorf("then %q", got)
	}
}

// listenAsManager returns what reads the next message.
func listenAsManager(t *testing.T, socket string) (next func() string) {
	t.Helper()
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return func() string {
		t.Helper()
		if err := conn.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		b := make([]byte, 1024)
		n, err := conn.Read(b)
		if err != nil {
			t.Fatal(err)
		}
		return string(b[:n])
	}
}

// A server that may have 100 files open appends to more than that, and has 60 clients ask for it: some are refused, and it lives.
func TestFewDescriptors(t *testing.T) {
	var log buffer
	dir := t.TempDir()
	c := process(t, func(c *exec.Cmd) {
		c.Path, c.Args = "/bin/sh", append([]string{"sh", "-c", `ulimit -n 100 && exec "$0" "$@"`}, c.Args...)
		c.Stderr = &log
	}, onFreePorts(dir)...)
	log.waitFor(t, "msg=serving")
	address := regexp.MustCompile(`msg=serving address=(\S+)`).FindStringSubmatch(log.String())[1]
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	holder, err := client.Dial(address)
	if err != nil {
		t.Fatal(err)
	}
	defer holder.Close()
	session, err := holder.OpenSession(ctx)
	if err != nil {
		t.Fatal(err)
	}
	lock, err := session.Lock(ctx, "x")
	if err != nil {
		t.Fatal(err)
	}
	var idle []net.Conn
	for range 60 {
		raw, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		idle = append(idle, raw)
	}
	log.waitFor(t, "refusing connections")
	for i := range 120 {
		if _, err := lock.Append(ctx, fmt.Sprintf("file-%d", i), []byte("x")); err != nil {
			t.Fatalf("file %d: %v\n%s", i, err, log.String())
		}
	}
	for _, raw := range idle {
		_ = raw.Close()
	}
	term(t, c, log.String)
	if strings.Contains(log.String(), "waiting for a free file descriptor") {
		t.Errorf("the disk had no descriptor:\n%s", log.String())
	}
}

// What a container's health check runs says 0 or 1, and nothing else.
func TestHealth(t *testing.T) {
	s := launch(t, nil, "--data", t.TempDir(), "--listen", "0.0.0.0:"+reservedPort(t), "--insecure",
		"--allow-forgetting-locks", "--log-format", "json")
	address := s.addressOf("serving")
	if code, out, stderr := command(nil, "health", "--listen", address); code != 1 {
		t.Errorf("when its time is over: exit code %d, %q, %q", code, out, stderr)
	}
	ask := func(vars map[string]string, args ...string) (int, string) {
		var out buffer
		return run(t.Context(), append([]string{"health"}, args...), vars, &out, &out), out.String()
	}
	vars := map[string]string{"DLM_SERVER_LISTEN": address}
	began := time.Now()
	code, out := ask(vars)
	// The server and the check have fixed timeouts of a second or more, which a busy machine may exceed.
	for try := 1; code != 0 && time.Since(began) >= time.Second && try < 10; try++ {
		began = time.Now()
		code, out = ask(vars)
	}
	if code != 0 || out != "serving\n" {
		t.Errorf("while it serves: exit code %d, %q", code, out)
	}
	s.stop()
	if code, out := ask(nil, "--listen", address); code != 1 || !strings.Contains(out, "no server answers on ") {
		t.Errorf("when it is gone: exit code %d, %q", code, out)
	}
}

func TestReachable(t *testing.T) {
	for listen, want := range map[string]string{
		"0.0.0.0:5": "127.0.0.1:5", ":5": "127.0.0.1:5", "[::]:5": "[::1]:5", "[fe80::1%eth0]:5": "[fe80::1%eth0]:5",
		"192.0.2.1:5": "192.0.2.1:5", "lock.example:5": "lock.example:5",
	} {
		if got := reachable(listen); got != want {
			t.Errorf("%s: got %s, want %s", listen, got, want)
		}
	}
}
