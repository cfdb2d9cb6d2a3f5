package processtest

import (
	"path/filepath"
	"sync"
	"testing"
	"time"

	"dlm/grpcserver"
	"dlm/test/kit/ports"
)

// A server with TLS and without --join waits, until its future operator bootstraps it.
func TestBootstrapAloneUnderTLS(t *testing.T) {
	t.Parallel()
	certs := t.TempDir()
	wantOutput(t, "", `for args in ca 'issue server --host 127.0.0.1' 'issue admin' 'issue cron'; do
		dlm certs $args --dir `+certs+` || exit; done`, "cron")
	ln, err := ports.Listen()
	if err != nil {
		t.Fatal(err)
	}
	options := grpcserver.Options{Listener: ln, Dir: filepath.Join(t.TempDir(), "data"), TLS: serverTLS(certs)}
	var served sync.WaitGroup
	t.Cleanup(served.Wait)
	served.Go(func() {
		if srv, err := grpcserver.OpenContext(t.Context(), options); err == nil {
			served.Go(func() { <-t.Context().Done(); srv.Stop() })
			_ = srv.Serve()
		}
	})

	addr := ln.Addr().String()
	prelude := "set -e; cd " + certs + `; as() { dlm --ca ca.crt --cert $1.crt --key $1.key "${@:2}"; }; `
	shellDiagnosed(t, addr, time.Second, prelude+"as cron lock a --connect-timeout $timeout -- true", "run 'dlm members bootstrap' once")
	wantOutput(t, addr, prelude+`
		exits 1 as admin members bootstrap --expect 3
		as admin members bootstrap
		as cron members bootstrap
		exits 76 as cron lock a -- true
		as admin lock a -- true
		as admin rights add cron acquire a
		as cron lock a -- echo it runs
		exits 76 as cron backup -
		as admin rights`,
		"has no --join", "bootstrapped cluster", "nothing to do", "dlm rights add cron acquire,append NAME", "it runs",
		`"cron" lacks the operate permission; an operator can add a rule: dlm rights add cron operate`,
		"admin operate\nadmin acquire,append *\ncron acquire a\n# version 2")
}
