package container

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dlm/test/kit/rig"
)

// until repeats a command until it succeeds, as restart: on-failure and a health check do.
func (e *engine) until(service string, args ...string) {
	e.Helper()
	for patience := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		out, err := e.command(service, args...).CombinedOutput()
		if err == nil {
			return
		}
		if time.Now().After(patience) {
			e.Fatalf("%s %v: %v\n%s", service, args, err, out)
		}
	}
}

func TestCompose(t *testing.T) {
	e := newEngine(t)
	roots, err := os.ReadFile(filepath.Join(e.dir, "image/etc/ssl/certs/ca-certificates.crt"))
	if err != nil || !x509.NewCertPool().AppendCertsFromPEM(roots) {
		t.Errorf("the image has no system roots (%v)", err)
	}
	if e.image.User != "65534:65534" {
		t.Errorf("the image runs as %q", e.image.User)
	}
	members, health := []string{"dlm1", "dlm2", "dlm3"}, e.image.Healthcheck.Test[1:]
	if e.command("dlm1", health...).Run() == nil {
		t.Error("the health check passes without a server")
	}
	up := func() (running []*rig.Server) {
		e.until("secret")
		for _, name := range members {
			running = append(running, e.start(name))
		}
		e.until("bootstrap")
		for _, name := range members {
			e.until(name, health...)
		}
		return running
	}
	// Like a client on the host, it knows one published port, and cannot resolve the members' names.
	dlm := func(member, args string) string {
		return e.sh("image/bin/dlm --connect-timeout 1m --server " + e.address[member] + ":50051 " + args)
	}

	running := up()
	dlm("dlm1", "members --wait 1m --voters 3")
	for _, name := range members {
		dlm(name, "append journal journal.log --data "+name)
	}
	secret := e.sh("cat volumes/secret/peer")

	// down, one volume is lost, and up again
	for _, s := range running {
		s.Kill()
	}
	e.sh("rm -r volumes/dlm1")
	up()
	dlm("dlm1", "members --wait 1m --voters 3")
	if got, want := dlm("dlm1", "cat journal.log"), strings.Join(members, ""); got != want {
		t.Errorf("the file has %q, want %q", got, want)
	}
	if got := e.sh("cat volumes/secret/peer"); got != secret || len(got) < 32 {
		t.Errorf("the peer secret was %q, and is %q", secret, got)
	}
}
