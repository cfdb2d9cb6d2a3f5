package container

import (
	"crypto/x509"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dlm/test/kit/rig"
)

// until repeats a command until it succeeds, as a health check does.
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

// checkWait applies the rule of docker compose up --wait: a container that exits is a failure,
// unless some service depends on its completion.
func (e *engine) checkWait() {
	awaited := map[string]bool{}
	for _, s := range e.services {
		for name, d := range s.DependsOn {
			if d.Condition == "service_completed_successfully" {
				awaited[name] = true
			}
		}
	}
	for name, s := range e.services {
		starts := s.Deploy.Replicas == nil || *s.Deploy.Replicas > 0
		exits := s.Restart != "unless-stopped"
		if starts && exits && !awaited[name] {
			e.Errorf("up --wait fails when %s exits, because no service depends on its completion", name)
		}
	}
}

// once runs a service that must succeed without a restart.
func (e *engine) once(service string) string {
	e.Helper()
	out, err := e.command(service).CombinedOutput()
	if err != nil {
		e.Fatalf("%s: %v\n%s", service, err, out)
	}
	return string(out)
}

// The stories share one image and one network, and each starts without volumes.
func TestContainers(t *testing.T) {
	shared := newEngine(t)
	for name, story := range map[string]func(*engine){"compose": runCompose, "single": runSingle} {
		t.Run(name, func(t *testing.T) {
			e := *shared
			e.T, e.services = t, maps.Clone(shared.services)
			e.sh("rm -rf volumes/*")
			story(&e)
		})
	}
}

func runCompose(e *engine) {
	e.checkWait()
	roots, err := os.ReadFile(filepath.Join(e.dir, "image/etc/ssl/certs/ca-certificates.crt"))
	if err != nil || !x509.NewCertPool().AppendCertsFromPEM(roots) {
		e.Errorf("the image has no system roots (%v)", err)
	}
	if e.image.User != "65534:65534" {
		e.Errorf("the image runs as %q", e.image.User)
	}
	members, health := []string{"dlm1", "dlm2", "dlm3"}, e.image.Healthcheck.Test[1:]
	if e.command("dlm1", health...).Run() == nil {
		e.Error("the health check passes without a server")
	}
	up := func() (running []*rig.Server) {
		e.once("secret")
		for _, name := range members {
			running = append(running, e.start(name))
		}
		e.once("bootstrap")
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
	running = up()
	dlm("dlm1", "members --wait 1m --voters 3")
	if got, want := dlm("dlm1", "cat journal.log"), strings.Join(members, ""); got != want {
		e.Errorf("the file has %q, want %q", got, want)
	}
	if got := e.sh("cat volumes/secret/peer"); got != secret || len(got) < 32 {
		e.Errorf("the peer secret was %q, and is %q", secret, got)
	}

	// Two volumes are lost: their members must not form an empty cluster.
	for _, s := range running {
		s.Kill()
	}
	e.sh("rm -r volumes/dlm1 volumes/dlm2")
	for _, name := range members {
		e.start(name)
	}
	if out := e.once("bootstrap"); !strings.Contains(out, "already exists") {
		e.Errorf("with one volume left, bootstrap printed %q", out)
	}
}

// runSingle follows the manual's commands for a single container.
func runSingle(e *engine) {
	run := func(flags ...string) *rig.Server {
		s := e.services["dlm1"]
		s.Environment, s.Command = nil, flags
		e.services["dlm1"] = s
		return e.start("dlm1")
	}
	dlm := func(args string) *exec.Cmd {
		return e.shell("image/bin/dlm --connect-timeout 1m --server " + e.address["dlm1"] + ":50051 " + args)
	}
	waitsForBootstrap := func() {
		e.Helper()
		for patience := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
			out, err := e.command("dlm1", "/bin/server", "health").CombinedOutput()
			if strings.Contains(string(out), "run 'dlm members bootstrap' once") {
				return
			}
			if err == nil || time.Now().After(patience) {
				e.Fatalf("on an empty volume, the health check says %q (%v)", out, err)
			}
		}
	}

	first := run("--insecure")
	waitsForBootstrap()
	e.until("dlm1", "/bin/dlm", "members", "bootstrap")
	e.must(dlm("acquire nightly --ttl 10m").Run())

	first.Kill()
	e.sh("rm -r volumes/dlm1")
	recreated := run("--insecure")
	waitsForBootstrap()

	recreated.Kill()
	run("--insecure", "--allow-forgetting-locks")
	e.must(dlm("acquire nightly --ttl 10m --wait 0").Run())
}
