package processtest

import (
	"strings"
	"sync"
	"testing"

	"dlm/grpcserver"
	"dlm/test/kit/ports"
)

func TestReadableLocks(t *testing.T) {
	t.Parallel()
	ln, err := ports.Listen()
	if err != nil {
		t.Fatal(err)
	}
	srv, err := grpcserver.Open(grpcserver.Options{Listener: ln, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	var served sync.WaitGroup
	served.Go(func() { _ = srv.Serve() })
	defer served.Wait()
	defer srv.Stop()

	const setup = `set -e
for name in billing/run db db2 deploy/web zone; do dlm acquire $name --ttl 5m; done
for who in root team; do dlm rights token $who --file $who.token; done
printf 'root operate\nteam read db deploy/*\n' >rights
dlm --token-file root.token rights set rights --keep-tokens --yes`
	const locks, names = "dlm --token-file team.token locks ", " | cut -d' ' -f1; echo end"
	dir := t.TempDir()
	for _, step := range []struct {
		script string
		code   int
		says   string
	}{
		{setup, 0, ""},
		{locks + "--readable" + names, 0, "LOCK\ndb\ndeploy/web\nend"},
		{locks + "--readable de" + names, 0, "LOCK\ndeploy/web\nend"},
		{locks + "--readable billing/", 0, "no readable lock"},
		{locks + "--readable --watch --interval 100ms | head -n 1", 0, "2 locks"},
		{locks, exitRefused, "lacks the read permission for all names; 'dlm locks --readable'"},
		{locks + "--deadlock", exitRefused, "without reading all locks"},
		{locks + "--readable --deadlock", exitUsage, "needs all locks"},
	} {
		code, out := shell(t, ln.Addr().String(), dir, step.script)
		if code != step.code || !strings.Contains(out, step.says) {
			t.Fatalf("%s: exit code %d, want %d and %q:\n%s", step.script, code, step.code, step.says, out)
		}
	}
}
