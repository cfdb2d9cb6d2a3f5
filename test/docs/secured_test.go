package docs

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dlm/test/kit/rig"
)

// site is three server processes, the operator's directory, and a client machine. Each server has
// its own copy of its files.
type site struct {
	*rig.Cluster
	t           *testing.T
	dir         string
	tls, secret bool // the flags of the next start
}

func newSite(t *testing.T, tls bool) *site {
	s := &site{t: t, dir: binaries(t), tls: tls}
	addresses, err := rig.FreeAddresses(3)
	s.must(err)
	s.Cluster = &rig.Cluster{Addresses: addresses, Command: func(member int) *exec.Cmd {
		cmd := exec.Command(filepath.Join(s.dir, "bin", "dlm-server"), rig.MemberArgs("data", addresses, member)...)
		if cmd.Dir = rig.MemberDir(s.dir, member); s.tls {
			cmd.Args = append(cmd.Args, "--tls-cert", "server.crt", "--tls-key", "server.key", "--tls-client-ca", "ca.crt", "--operator", "alice")
		}
		if s.secret {
			cmd.Args = append(cmd.Args, "--peer-secret", "secret")
		}
		return cmd
	}}
	t.Cleanup(func() {
		for i := range addresses {
			if server := s.Server(i); server != nil && t.Failed() {
				t.Logf("the log of member %d:\n%s", i, server.Log())
			}
		}
		s.Close()
	})
	shell(t, s.dir, "", `dlm certs ca; dlm certs issue server --host a.example; dlm certs issue alice
		for member in 1 2 3; do mkdir $member; cp certs/ca.crt certs/server.* $member; done
		mkdir first; cp certs/ca.crt certs/alice.* first; ln -s first client`)
	s.must(s.StartAll())
	s.run("dlm members bootstrap --connect-timeout 2m --server " + addresses[0])
	s.awaitHealthy()
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// The credentials of the client machine, for a shell.
const (
	asAlice = "export DLM_CA=client/ca.crt DLM_CERT=client/alice.crt DLM_KEY=client/alice.key\n"
	asCI    = "export DLM_CA=client/ca.crt DLM_TOKEN_FILE=client/ci.token\n"
)

// run runs the operator's script, as alice once TLS is on.
func (s *site) run(script string) string {
	s.t.Helper()
	if s.tls {
		script = asAlice + script
	}
	out := shell(s.t, s.dir, strings.Join(s.Addresses, ","), script)
	if s.t.Failed() {
		s.t.FailNow()
	}
	return strings.TrimSpace(out)
}

func (s *site) awaitHealthy() { s.run("dlm members --wait 2m --voters 3") }

func (s *site) restart(members ...int) {
	for _, member := range members {
		s.must(s.Stop(member))
		s.must(s.Start(member))
	}
}

// job is dlm lock with a command that appends 1,2,3,... to a file until it is told to stop.
type job struct {
	*site
	name  string
	out   bytes.Buffer
	ended chan struct{}
	code  int
}

func (s *site) startJob(name, credentials string) *job {
	const loop = `i=0; until [ -e $0.stop ]; do
		i=$((i + 1)); dlm --connect-timeout 1m append $0 $0.log --data "$i," >/dev/null || exit
		echo $DLM_TOKEN >>$0.acknowledged; sleep 0.1
	done`
	j := &job{site: s, name: name, ended: make(chan struct{})}
	cmd := exec.CommandContext(s.t.Context(), "bash", "-c", credentials+`exec dlm lock $0 --ttl 1m --connect-timeout 1m -- sh -c "$1" $0`, name, loop)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = s.dir, &j.out, &j.out, 3*time.Second
	cmd.Env = append(os.Environ(), "DLM_SERVER="+strings.Join(s.Addresses, ","), "PATH="+filepath.Join(s.dir, "bin")+":"+os.Getenv("PATH"))
	s.must(cmd.Start())
	go func() {
		defer close(j.ended)
		_ = cmd.Wait()
		j.code = cmd.ProcessState.ExitCode()
	}()
	s.t.Cleanup(func() { <-j.ended })
	j.awaitProgress()
	return j
}

// acknowledged returns the fencing token of each append that has succeeded.
func (j *job) acknowledged() []string {
	text, _ := os.ReadFile(filepath.Join(j.dir, j.name+".acknowledged")) // missing before the first
	return strings.Fields(string(text))
}

// awaitProgress waits for an append that began after the call.
func (j *job) awaitProgress() {
	j.t.Helper()
	for goal := len(j.acknowledged()) + 2; len(j.acknowledged()) < goal; {
		select {
		case <-j.ended:
			j.t.Fatalf("the job %s has ended with code %d:\n%s", j.name, j.code, &j.out)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// counted is what a job has written after n appends.
func counted(n int) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprint(&text, i+1, ",")
	}
	return text.String()
}
