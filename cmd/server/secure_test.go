package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dlm/client"
	"dlm/internal/certs"
	"dlm/test/kit/rig"
)

// authority makes one, and returns what issues certificates of it.
func authority(t *testing.T) (ca string, issue func(name string, hosts ...string) certs.Paths) {
	t.Helper()
	dir := t.TempDir()
	made, err := certs.CreateCA(dir, "test", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return made.Cert, func(name string, hosts ...string) certs.Paths {
		t.Helper()
		p, _, err := certs.Issue(dir, certs.Request{Name: name, Hosts: hosts, Lifetime: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
}

// usedDirectory returns the data directory of a cluster of one, with which no server waits for a bootstrap.
func usedDirectory(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	s := launch(t, nil, "--data", dir, "--listen", "127.0.0.1:0")
	s.log.waitFor(t, "msg=serving")
	s.stop()
	return dir
}

// Certificates of one name are all that members need to know each other by. Another certificate of the same authority makes no member, and
// clients reach the leader through a follower.
func TestClusterWithMutualTLS(t *testing.T) {
	ca, issue := authority(t)
	member := func(p certs.Paths, more ...string) *server {
		s := launch(t, nil, append([]string{
			"--data", filepath.Join(t.TempDir(), "data"), "--listen", "127.0.0.1:0", "--log-format", "json", "--tls-cert", p.Cert, "--tls-key", p.Key, "--tls-client-ca", ca,
		}, more...)...)
		t.Cleanup(func() { s.cancel(); <-s.code })
		return s
	}
	ours := issue("server", "a.example")
	first := member(ours)
	address := first.addressOf("waiting for a member, or for a bootstrap")
	alice := issue("alice")
	if err := rig.Bootstrap(t.Context(), address, client.WithTLS(ca, alice.Cert, alice.Key)); err != nil {
		t.Fatal(err)
	}
	second := member(ours, "--join", address)
	follower := second.addressOf("serving")

	stranger := member(issue("web", "b.example"), "--join", address)
	stranger.log.waitFor(t, `certificate is for \"server\", but this member's is for \"web\"`)

	c, err := client.Dial(follower, client.WithTLS(ca, alice.Cert, alice.Key))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	session, err := c.OpenSession(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := session.Lock(ctx, "through a follower"); err != nil {
		t.Fatal(err)
	}
	for s, err := range c.Sessions(ctx) {
		if err != nil || s.GetWho() != "alice" {
			t.Errorf("the leader takes the client for %q, %v", s.GetWho(), err)
		}
	}
	if strings.Contains(stranger.log.String(), `"serving"`) {
		t.Error("a stranger has joined")
	}
}

// A server that others can reach and that asks nobody who he is says what that means, and what to do.
func TestWarnsOfOpenAddress(t *testing.T) {
	ca, issue := authority(t)
	p := issue("server", "a.example")
	for _, c := range []struct {
		args []string
		warn bool
	}{
		{[]string{"--listen", "0.0.0.0:0", "--insecure"}, true},
		{[]string{"--listen", "127.0.0.1:0"}, false},
		{[]string{"--listen", "0.0.0.0:0", "--tls-cert", p.Cert, "--tls-key", p.Key, "--tls-client-ca", ca}, false},
	} {
		s := launch(t, nil, append(c.args, "--data", usedDirectory(t))...)
		s.log.waitFor(t, "msg=serving")
		s.stop()
		log := s.log.String()
		if warned := strings.Contains(log, "'dlm certs ca' and 'dlm certs issue server --host HOST'"); warned != c.warn {
			t.Errorf("%q warns: %v\n%s", c.args, warned, log)
		}
	}
	if code, _, stderr := command(nil, "--tls-cert", p.Cert, "--tls-key", p.Key); code != exitUsage || !strings.Contains(stderr, "--tls-client-ca is missing") {
		t.Errorf("half of the flags: exit code %d, %s", code, stderr)
	}
}

func TestOpenAddressNeedsInsecure(t *testing.T) {
	for _, c := range []struct {
		vars map[string]string
		args []string
	}{
		{nil, []string{"--listen", "0.0.0.0:0"}},
		{nil, []string{"--listen", "[::]:0"}},
		{nil, []string{"--listen", ":0"}},
		{nil, []string{"--listen", "203.0.113.1:0"}},
		{map[string]string{"DLM_SERVER_LISTEN": "0.0.0.0:0", "DLM_SERVER_INSECURE": "false"}, nil},
	} {
		dir := filepath.Join(t.TempDir(), "data")
		code, _, stderr := command(c.vars, append(c.args, "--data", dir, "--site", "here")...)
		namesBoth := strings.Contains(stderr, "--tls-cert") && strings.Contains(stderr, "--insecure")
		if code != exitUsage || !namesBoth {
			t.Errorf("%v %q: exit code %d, %s", c.vars, c.args, code, stderr)
		}
		if _, err := os.Stat(dir); err == nil {
			t.Errorf("%v %q has created the data directory", c.vars, c.args)
		}
	}
	for _, vars := range []map[string]string{
		{"DLM_SERVER_LISTEN": "localhost:0"},
		{"DLM_SERVER_LISTEN": "0.0.0.0:0", "DLM_SERVER_INSECURE": "true", "DLM_SERVER_ALLOW_FORGETTING_LOCKS": "true"},
	} {
		s := launch(t, vars, "--data", t.TempDir())
		s.log.waitFor(t, "msg=serving")
		s.stop()
	}
}

// A server says at its start that a certificate is of no use, and does not leave that to its clients.
func TestUnusableCertificateAtStart(t *testing.T) {
	ca, issue := authority(t)
	flags := func(p certs.Paths) []string {
		return []string{"--data", t.TempDir(), "--listen", "127.0.0.1:0", "--tls-cert", p.Cert, "--tls-key", p.Key, "--tls-client-ca", ca}
	}
	alice := issue("alice")
	if code, _, stderr := command(nil, flags(alice)...); code != exitUsage || !strings.Contains(stderr, alice.Cert) || !strings.Contains(stderr, "serverAuth") {
		t.Errorf("a client's certificate: exit code %d, %s", code, stderr)
	}

	expired, cert, err := certs.Issue(filepath.Dir(ca), certs.Request{Name: "server", Hosts: []string{"a.example"}, Lifetime: -time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	s := launch(t, nil, append(flags(expired), "--data", usedDirectory(t), "--admin", "127.0.0.1:0", "--log-format", "json")...)
	defer s.stop()
	s.log.waitFor(t, `the certificate of \"server\" expired on`)
	s.log.waitFor(t, "a certificate has expired")
	s.log.waitFor(t, `"msg":"serving",`)
	r, err := http.Get("http://" + s.addressOf("serving metrics, health and profiles") + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	metrics, _ := io.ReadAll(r.Body)
	for _, want := range []string{
		`dlm_certificate_days_left{of="server"} -0.`,
		fmt.Sprintf(`dlm_certificate_expiry_timestamp_seconds{of="server"} %g`, float64(cert.NotAfter.Unix())),
	} {
		if !strings.Contains(string(metrics), want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
}
