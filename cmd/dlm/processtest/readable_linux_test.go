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
printf 'root operate\nroot acquire,read *\nteam read db deploy/*\n' >rights
dlm rights set rights --keep-tokens --yes`
	const locks, names = "dlm --token-file team.token locks ", " | cut -d' ' -f1; echo end"
	// Each of two jobs holds one lock, and has a nested command that waits for the other.
	const searchCycle = `export DLM_TOKEN_FILE=root.token
nested='touch $1.held; until [ -e $2.held ]; do sleep 0.05; done; dlm lock $3 -- true'
dlm lock deploy/a -- sh -c "$nested" sh $$a $$b $second & a=$!
dlm lock $second -- sh -c "$nested" sh $$b $$a deploy/a & b=$!
until [ "$(dlm locks | grep -c ' wait')" = 2 ]; do sleep 0.05; done
` + locks + `--deadlock --readable -o json
code=$?; kill $a $b; wait; exit $code`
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
		{locks, exitRefused, "dlm rights add team read '*'\n'dlm locks --readable'"},
		{locks + "--deadlock", exitRefused, "without reading all locks"},
		{locks + "--deadlock", exitRefused, "Add --readable"},
		{"second=secret\n" + searchCycle, 0, `"deadlock": false`},
		{"second=deploy/b\n" + searchCycle, 1, "break the cycle with 'dlm revoke deploy/"},
	} {
		code, out := shell(t, ln.Addr().String(), dir, step.script)
		if code != step.code || !strings.Contains(out, step.says) {
			t.Fatalf("%s: exit code %d, want %d and %q:\n%s", step.script, code, step.code, step.says, out)
		}
	}
}
