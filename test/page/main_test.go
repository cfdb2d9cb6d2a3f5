// Package page tests the web page in Chromium, against real servers. `make test SUITE=page` runs it, and
// fails if Chromium or axe-core is missing. `make test SUITE=platform` runs its one test in Firefox.
package page

import (
	"bytes"
	"encoding/json"
	"flag"
	"net/http"
	"net/url"
	"path/filepath"
	"testing"

	"dlm/client"
	"dlm/test/kit/gobuild"
	"dlm/test/kit/rig"
)

var enabled = flag.Bool("page", false, "run the tests, as make test SUITE=page does")

var programs = gobuild.Shared{Packages: []string{"dlm/cmd/server", "dlm/test/demo"}}

func TestMain(m *testing.M) {
	flag.Parse()
	if !*enabled {
		return
	}
	defer programs.Remove()
	m.Run()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cluster is a running cluster. Its jobs use HTTP, so they never acknowledge a revocation.
type cluster struct {
	*rig.Cluster
	t      *testing.T
	client *client.Client
	leader int
	url    string
}

func startCluster(t *testing.T, size int) *cluster {
	t.Helper()
	servers, err := rig.NewCluster(filepath.Join(programs.Dir(t), "server"), t.TempDir(), size)
	check(t, err)
	t.Cleanup(servers.Close)
	check(t, servers.StartAll())
	c := &cluster{Cluster: servers, t: t}
	c.leader, err = servers.WaitHealthy(t.Context())
	check(t, err)
	c.url = "http://" + c.Addresses[(c.leader+1)%size] + "/"
	c.client = c.dial()
	return c
}

func (c *cluster) dial(options ...client.Option) *client.Client {
	dialed, err := client.Dial(c.Addresses[0], options...)
	check(c.t, err)
	c.t.Cleanup(func() { _ = dialed.Close() })
	return dialed
}

type fields map[string]any

type response struct {
	Session, Message string
	Token, Sequence  uint64
}

func (c *cluster) post(path, name string, body fields) (r response) {
	c.t.Helper()
	text, err := json.Marshal(body)
	check(c.t, err)
	got, err := http.Post(c.url+"v1/"+path+"?name="+url.QueryEscape(name), "application/json", bytes.NewReader(text))
	check(c.t, err)
	defer got.Body.Close()
	check(c.t, json.NewDecoder(got.Body).Decode(&r))
	if got.StatusCode > http.StatusAccepted {
		c.t.Fatalf("%s %s: %s", path, name, r.Message)
	}
	return r
}

func (c *cluster) session(label string) string {
	return c.post("sessions", "", fields{"label": label, "ttl": "10m"}).Session
}

// acquire returns when the session holds the lock or is in its queue.
func (c *cluster) acquire(session, lock string, options fields) response {
	c.t.Helper()
	options["session"], options["poll"] = session, "10ms"
	options["sequence"] = c.post("sessions/renew", "", fields{"session": session}).Sequence
	return c.post("locks/acquire", lock, options)
}

// jobs starts a job for each label.
func (c *cluster) jobs(lock string, options fields, labels ...string) {
	c.t.Helper()
	for _, label := range labels {
		before := c.parties(lock)
		c.acquire(c.session(label), lock, options)
		for c.parties(lock) == before { // a short poll may end before the acquire is applied
		}
	}
}

// hold acquires a free lock.
func (c *cluster) hold(session, lock string) (token uint64) {
	return c.post("locks/acquire", lock, fields{"session": session}).Token
}

// keep leaves a finished hold that is kept for an hour.
func (c *cluster) keep(label, lock string) {
	s := c.session(label)
	c.post("locks/release", lock, fields{"session": s, "token": c.hold(s, lock), "keep": "1h"})
	c.post("sessions/close", "", fields{"session": s})
}

func (c *cluster) lock(name string) client.LockInfo {
	c.t.Helper()
	l, err := c.client.GetLock(c.t.Context(), name)
	check(c.t, err)
	return l
}

func (c *cluster) parties(lock string) int {
	l := c.lock(lock)
	return len(l.GetHolders()) + len(l.GetWaiters())
}

// restrict sets the permissions, and returns a token for root and for each of the principals.
func (c *cluster) restrict(lines string, principals ...string) map[string]string {
	ctx, tokens := c.t.Context(), map[string]string{}
	for _, who := range append(principals, "root") {
		token, err := c.client.NewToken(ctx, who)
		check(c.t, err)
		tokens[who] = token
	}
	rights, err := c.client.Rights(ctx)
	check(c.t, err)
	check(c.t, c.client.SetRights(ctx, rights.GetVersion(), rights.GetText()+"root operate\n"+lines))
	c.client = c.dial(client.WithToken(func() (string, error) { return tokens["root"], nil }))
	return tokens
}
