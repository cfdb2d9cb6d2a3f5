package conformance

// The scenarios of this file change a client's certificate or its server's address between two uses.

import (
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"dlm/client"
	"dlm/internal/certs"
	"dlm/test/kit/ports"
)

// tunnel relays TCP connections to the first member, and knows which of them are open.
type tunnel struct{ open sync.Map }

func (r *run) newTunnel(l net.Listener) *tunnel {
	r.onExit(func() { _ = l.Close() })
	t := &tunnel{}
	to := &gateway{dial: func() (net.Conn, error) { return net.Dial("tcp", r.cluster.Addresses[0]) }}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			t.open.Store(c, true)
			go func() {
				defer c.Close()
				defer t.open.Delete(c)
				to.relay(c)
			}()
		}
	}()
	return t
}

// survivors returns how many of the connections that are open now outlast an action.
func (t *tunnel) survivors(action func()) (n int) {
	var before []any
	for c := range t.open.Range {
		before = append(before, c)
	}
	action()
	for _, c := range before {
		if _, open := t.open.Load(c); open {
			n++
		}
	}
	return n
}

// occasionalWorker returns a client that is idle, and has come back once, so it keeps its connections.
func (p *process) occasionalWorker(variables ...string) *actor {
	a := p.direct("worker", variables...)
	a.ttl = p.run.lease(2 * time.Second)
	a.workOnce()
	a.workOnce()
	return a
}

func (a *actor) workOnce() {
	a.acquire(theLock).release()
	a.run.sleep(3 * a.ttl / 2) // until the client has closed its session, or keeps it as idle
}

// newCertificate replaces the certificate files of a client that keeps its connections open.
func newCertificate(r *run) {
	dir := r.tempDir()
	ca, err := certs.CreateCA(dir, "test", 24*time.Hour)
	r.must(harness, err)
	issue := func(name string, hosts ...string) (cert, key string) {
		files, _, err := certs.Issue(dir, certs.Request{Name: name, Hosts: hosts, Lifetime: time.Hour})
		r.must(harness, err)
		return files.Cert, files.Key
	}
	serverCert, serverKey := issue("server", "127.0.0.1")
	oldCert, oldKey := issue("old")
	r.ownCluster(clusterSpec{
		program: r.server, size: 1,
		flags:   []string{"--tls-cert", serverCert, "--tls-key", serverKey, "--tls-client-ca", ca.Cert},
		options: []client.Option{client.WithTLS(ca.Cert, oldCert, oldKey)},
	})
	r.permit("new")
	ownCert, ownKey := filepath.Join(dir, "own.crt"), filepath.Join(dir, "own.key")
	deploy := func(cert, key string) {
		for from, to := range map[string]string{cert: ownCert, key: ownKey} {
			content, err := os.ReadFile(from)
			r.must(harness, err)
			r.must(harness, os.WriteFile(to, content, 0o600))
		}
	}
	l, err := ports.Listen()
	r.must(harness, err)
	through := r.newTunnel(l)
	deploy(oldCert, oldKey)
	a := r.start(r.library).occasionalWorker("DLM_SERVER="+l.Addr().String(), "DLM_CA="+ca.Cert, "DLM_CERT="+ownCert, "DLM_KEY="+ownKey)

	deploy(oldCert, oldKey)
	r.require(through.survivors(a.workOnce) > 0, noLoss, "%s drops its connections for the same certificate", a.name)

	deploy(issue("new"))
	h := a.acquire(theLock)
	// A starved client may not know yet that its session has closed, so this check allows another attempt.
	r.require(r.holderName(h) == "new", noLoss, "%s still uses its old certificate", a.name)
	h.release()
}

// movedName makes DNS slow, then fail, and then name another address. Only the last may end a connection.
func movedName(r *run) {
	l, err := ports.Listen()
	r.must(harness, err)
	_, port, _ := net.SplitHostPort(l.Addr().String())
	moved, err := net.Listen("tcp", "127.0.0.2:"+port)
	r.must(staged, err)
	old, dir := r.newTunnel(l), r.tempDir()
	r.newTunnel(moved)
	p := r.start(r.library, "LD_PRELOAD="+r.resolverShim, "OUTAGE_FILE="+dir+"/failed", "SLOW_FILE="+dir+"/slow", "MOVED_FILE="+dir+"/moved")
	a := p.occasionalWorker("DLM_SERVER=locks.test:" + port)
	for _, lookup := range []string{"slow", "failed", "moved"} {
		file := filepath.Join(dir, lookup)
		r.must(harness, os.WriteFile(file, nil, 0o600))
		kept := old.survivors(a.workOnce)
		// On a starved machine every lookup is slow, so this check allows another attempt.
		r.require((kept == 0) == (lookup == "moved"), noLoss, "%s keeps %d connections when its name is %s", a.name, kept, lookup)
		r.must(harness, os.Remove(file))
	}
}
