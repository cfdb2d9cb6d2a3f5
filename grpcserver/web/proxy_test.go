package web_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dlm/client"
	"dlm/dlmtest"
	"dlm/test/kit/browser"
	"dlm/test/kit/ports"
	"dlm/test/kit/testsize"
)

// nginx runs nginx with the given contents of a server block, and returns its address. It skips the
// test if nginx is not installed.
func nginx(t *testing.T, locations string) string {
	t.Helper()
	program, err := exec.LookPath("nginx")
	if err != nil {
		if program, err = exec.LookPath("/usr/sbin/nginx"); err != nil {
			t.Skip("SKIPPED: nginx is not installed (Debian: apt-get install nginx)")
		}
	}
	address, err := ports.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	config := fmt.Sprintf(`daemon off; master_process off; pid %[1]s/pid; events {}
		http {
			access_log off; client_body_temp_path %[1]s; proxy_temp_path %[1]s;
			fastcgi_temp_path %[1]s; uwsgi_temp_path %[1]s; scgi_temp_path %[1]s;
			server { listen %s; %s }
		}`, dir, address, locations)
	if err := os.WriteFile(filepath.Join(dir, "conf"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, "-e", "stderr", "-c", filepath.Join(dir, "conf"))
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_ = cmd.Wait()
	}()
	t.Cleanup(func() { <-exited })
	for {
		if _, err := os.Stat(filepath.Join(dir, "pid")); err == nil { // nginx writes it once it listens
			return address.String()
		}
		select {
		case <-exited:
			t.Fatalf("nginx: %v", cmd.ProcessState)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// watchInPage has the page collect the events of a watch in `events`, and count errors in `failures`.
func watchInPage(b *browser.Browser) {
	b.Eval(`var events = [], failures = 0, source = new EventSource("v1/watch?prefix=leader");
		source.onmessage = e => events.push(e.data); source.onerror = () => failures++; 0`, nil)
	b.Until(`events.length === 1`)
}

// TestPageBehindNginx uses the page and a watch through an nginx that has only proxy_pass, and serves
// them under a prefix.
func TestPageBehindNginx(t *testing.T) {
	testsize.Slow(t)
	s := dlmtest.Start(t)
	front := nginx(t, "location /dlm/ { proxy_pass http://"+s.Addr()+"/; }")
	b := browser.Start(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	// Responses omit zero values: nobody has a permit of this semaphore, and one waiter has no label.
	held := lock(t, open(t, s, "maintenance"), "db/pool")
	waiter := open(t, s, "")
	go func() { _, _ = waiter.Lock(ctx, "db/pool", client.Permits(4)) }()

	b.Open("http://" + front + "/dlm/")
	b.Until(`document.querySelector("#rows").innerText.includes("next:")`)
	const clean = `!/undefined|NaN|null|\[object/.test(document.body.innerText)`
	wants(t, b, "a value in every cell", clean)
	b.Screenshot("nginx-locks")
	b.ClickOn("#rows .open")
	b.Until(`document.querySelector("#parts").innerText.includes("Waiter 1")`)
	wants(t, b, "a value in every detail", clean)
	b.Screenshot("nginx-detail")
	b.ClickOn("#parts button")
	b.Type("overdue")
	b.ClickOn("#do")
	b.Until(`document.querySelector("#said").textContent.startsWith("Revoked")`)
	<-held.Context().Done()
	b.Until(`document.querySelector("#rows").innerText.includes("1 of 4")`)
	for view, has := range map[string]string{"losses": "overdue", "sessions": "maintenance", "members": "leader"} {
		b.Eval(fmt.Sprintf(`location.hash = %q`, view), nil)
		b.Until(fmt.Sprintf(`document.querySelector("#rows").innerText.includes(%q)`, has))
		wants(t, b, "a value in every cell of "+view, clean)
	}

	watchInPage(b)
	lock(t, waiter, "leader", client.Value([]byte("node-7")))
	b.Until(`events.at(-1).includes("node-7")`)
	if len(b.Complaints) > 0 {
		t.Errorf("the browser complains:\n%s", strings.Join(b.Complaints, "\n"))
	}
	s.Crash()
	b.Until(`document.querySelector("#state").textContent.includes("the proxy reports 502")`)
	b.Screenshot("nginx-down")
}

// TestPageWatchThroughOutage: with the manual's nginx configuration, an EventSource outlives the
// server.
func TestPageWatchThroughOutage(t *testing.T) {
	testsize.Slow(t)
	manual, err := os.ReadFile("../../docs/http.md")
	if err != nil {
		t.Fatal(err)
	}
	_, config, _ := strings.Cut(string(manual), "```nginx\n")
	config, _, _ = strings.Cut(config, "```")
	s := dlmtest.Start(t)
	front := nginx(t, strings.ReplaceAll(config, "127.0.0.1:50051", s.Addr()))
	b := browser.Start(t)
	b.Open("http://" + front + "/")
	watchInPage(b)
	s.Crash()
	b.Until(`failures >= 2`) // the stream has ended, and so has an attempt to reconnect
	s.Restart()
	lock(t, open(t, s, "node-8"), "leader")
	b.Until(`events.at(-1).includes("node-8")`)
}
