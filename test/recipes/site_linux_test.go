package recipes

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/children"
	"dlm/test/kit/gobuild"
	"dlm/test/kit/ports"
	"dlm/test/kit/rig"
)

var programs = gobuild.Shared{Packages: []string{"dlm/cmd/server", "dlm/cmd/dlm"}}

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == workerName {
		beWorker()
	}
	if address := os.Getenv(envWork); address != "" {
		beWork(address)
	}
	children.RestoreSignals()
	defer programs.Remove()
	m.Run()
}

// A site is a cluster, with the programs that the recipes call.
type site struct {
	cluster *rig.Cluster
	leader  int
	client  *client.Client
	bin     string
	proxy   string // the address of nginx, if it runs
}

func needPrograms(t *testing.T) {
	for _, program := range []string{"bash", "dash", "curl", "jq"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("SKIPPED: the recipes need %s", program)
		}
	}
}

func newSite(t *testing.T, members int) *site {
	needPrograms(t)
	built := programs.Dir(t)
	cluster, err := rig.NewCluster(filepath.Join(built, "server"), t.TempDir(), members)
	check(t, err)
	command := cluster.Command
	cluster.Command = func(member int) *exec.Cmd {
		cmd := command(member)
		cmd.Args = append(cmd.Args, "--lock-timeout", "1h")
		return cmd
	}
	t.Cleanup(cluster.Close)
	check(t, cluster.StartAll())
	s := &site{cluster: cluster, bin: t.TempDir()}
	s.leader, err = cluster.WaitHealthy(t.Context())
	check(t, err)
	s.client, err = client.Dial(s.addresses())
	check(t, err)
	t.Cleanup(s.client.Leave)

	// These servers have no TLS, and so take no tokens; see githubSite for those. The default
	// --connect-timeout is too short for a busy machine.
	dlm := "#!/bin/sh\nunset DLM_TOKEN_FILE\nexec '" + built + "/dlm' --connect-timeout 5m \"$@\"\n"
	check(t, rig.WriteProgram(filepath.Join(s.bin, "dlm"), []byte(dlm)))
	return s
}

// addresses lists the leader first, so that a recipe has to move on when it is killed.
func (s *site) addresses() string {
	all := s.cluster.Addresses
	return strings.Join(slices.Concat(all[s.leader:], all[:s.leader]), ",")
}

// killLeader returns when another member leads. A slow machine may have changed the leader already.
func (s *site) killLeader(t *testing.T) {
	leader, err := s.cluster.WaitHealthy(t.Context())
	check(t, err)
	check(t, s.cluster.Kill(leader))
	_, err = s.client.GetLock(t.Context(), "any")
	check(t, err)
}

func nginxProgram() string {
	for _, name := range []string{"nginx", "/usr/sbin/nginx"} {
		if program, err := exec.LookPath(name); err == nil {
			return program
		}
	}
	return ""
}

// manualsNginx returns the manual's configuration for a cluster, or "" if it has none.
func manualsNginx(t *testing.T) string {
	proxies := readSection(t, "docs/http.md", "Proxies and service names")
	if !proxies.says("upstream") {
		t.Error("the manual does not put a cluster behind nginx")
		return ""
	}
	return proxies.block("upstream")
}

// startNginx puts nginx in front of the site. With fewer than three members, it lists some twice.
func (s *site) startNginx(t *testing.T, config string) {
	address, err := ports.Reserve()
	check(t, err)
	s.proxy = address.String()
	config = strings.Replace(config, "listen 8080", "listen "+s.proxy, 1)
	for i, name := range []string{"a", "b", "c"} {
		member := s.cluster.Addresses[i%len(s.cluster.Addresses)]
		config = strings.Replace(config, name+".example:50051", member, 1)
	}
	dir := t.TempDir()
	config = fmt.Sprintf(`daemon off; master_process off; pid %[1]s/pid; events {}
		http {
			access_log off; client_body_temp_path %[1]s; proxy_temp_path %[1]s;
			fastcgi_temp_path %[1]s; uwsgi_temp_path %[1]s; scgi_temp_path %[1]s;
			%s
		}`, dir, config)
	file := filepath.Join(dir, "conf")
	check(t, os.WriteFile(file, []byte(config), 0o600))
	cmd := exec.Command(nginxProgram(), "-e", filepath.Join(dir, "log"), "-c", file)
	cmd.SysProcAttr = rig.DieWithParent()
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	listens := func() bool {
		conn, err := net.Dial("tcp", s.proxy)
		return err == nil && conn.Close() == nil
	}
	if !eventually(t.Context(), listens) {
		log, _ := os.ReadFile(filepath.Join(dir, "log"))
		t.Fatalf("nginx does not listen:\n%s", log)
	}
}

// never is how long the test waits for something that is bound to happen, before it calls that a hang.
const never = 3 * time.Minute

func eventually(ctx context.Context, condition func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, never)
	defer cancel()
	for !condition() {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(50 * time.Millisecond):
		}
	}
	return true
}
