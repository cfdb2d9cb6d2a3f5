package grpcserver

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/transport"
)

// A CA that is trusted for its clients does not admit its servers, although they have the same name.
func TestServerOfAnotherCA(t *testing.T) {
	production, staging := serverTLS(t, authority(t)), serverTLS(t, authority(t))
	var both []byte
	for _, files := range []*TLS{production, staging} {
		text, err := os.ReadFile(files.ClientCA)
		if err != nil {
			t.Fatal(err)
		}
		both = append(both, text...)
	}
	production.ClientCA = filepath.Join(t.TempDir(), "both.crt")
	staging.ClientCA = production.ClientCA
	if err := os.WriteFile(production.ClientCA, both, 0o600); err != nil {
		t.Fatal(err)
	}
	var log lines
	s := start(t, Options{Dir: t.TempDir(), TLS: production, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	defer s.stop()
	<-s.Serving()
	if got := log.with("also trusts the CA"); len(got) != 1 || !strings.Contains(got[0], "--peer-secret") {
		t.Errorf("the warnings: %q", got)
	}

	o := Options{TLS: staging, Logger: slog.New(slog.DiscardHandler)}
	var err error
	if o.keys, err = o.certificates(); err != nil {
		t.Fatal(err)
	}
	address := s.opts.Listener.Addr().String()
	if err := probe(t, address, o); err == nil || !strings.Contains(err.Error(), "from another CA") {
		t.Errorf("an empty server finds a cluster to join: %v", err)
	}

	// This server does not check for itself, and dials with the cluster's ID.
	joiner := visit(t, o, transport.Identity{Cluster: s.self.Cluster, Member: 7})
	joiner.SetMembers(7, []*dlmv1.Member{{Id: s.self.Member, Address: address}})
	for ctx := timeout(t); len(log.with("from another CA")) == 0; time.Sleep(time.Millisecond) {
		if c, err := joiner.DialForward(ctx, s.self.Member); err == nil {
			_ = c.Close()
			t.Fatal("the joiner has a link to the cluster")
		}
		if ctx.Err() != nil {
			t.Fatal("the log does not say why the joiner is refused")
		}
	}
}
