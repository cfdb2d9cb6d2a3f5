package processtest

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dlm/cmd/dlm/internal/command/recovery"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/grpcserver"
	"dlm/test/kit/issuer"
)

// A backup taken under load restores the files. Old sessions and tokens are invalid afterwards, and
// new tokens are higher.
func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	addr, stop := startServerOn(t, filepath.Join(dir, "data"))
	must := func(addr, script string) string {
		t.Helper()
		code, out := shell(t, addr, dir, "set -e -o pipefail\n"+script)
		if code != 0 {
			t.Fatalf("%s\nexit code %d:\n%s", script, code, out)
		}
		return out
	}
	must(addr, `
		eval "$(dlm acquire journal --ttl 1h --export)"
		head -c 700000 /dev/urandom > want
		dlm append journal big < want
		dlm append journal small --data kept
		( for i in $(seq 20); do dlm append journal small --data "after$i"; done ) & appends=$!
		dlm backup whole.backup -o json > made
		wait $appends
		dlm backup - > stream.backup
		dlm restore stream.backup --check | grep -q 'the backup is intact'
		exits 1 dlm backup whole.backup 2> err
		grep -q -- --force err
		dlm backup whole.backup --force
		dlm backup again.backup
		for i in 1 2 3; do dlm backup . --keep 2; done
		echo $DLM_TOKEN > token
		echo $DLM_SESSION > session`)
	if left, _ := filepath.Glob(filepath.Join(dir, ".*.tmp")); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
	stop()
	must(addr, `
		dlm backup offline.backup --data data
		dlm backup . --keep 2 --data data | grep 'removed.*dlm-000002-'
		test "$(dlm backup . --list)" = "$(ls dlm-000003-* dlm-000004-*)"
		dlm restore offline.backup --check -o json > offline.json
		test "$(grep -c file_bytes offline.json)" = 1
		dlm restore whole.backup --data restored --now -o json > restored.json
		mkdir piped
		echo locks > piped/SITE # all that a server leaves that has never joined
		dlm restore - --data piped --now < stream.backup
		test ! -e piped/SITE`)

	var v recovery.RestoredView
	b, err := os.ReadFile(filepath.Join(dir, "restored.json"))
	if err != nil || json.Unmarshal(b, &v) != nil || v.NewClusterID == v.From.ClusterID || v.FirstToken <= v.From.LastToken {
		t.Fatalf("%v: %s", err, b)
	}
	addr, stop = startServerOn(t, filepath.Join(dir, "restored"))
	defer stop()
	must(addr, `
		dlm cat big | cmp - want
		dlm cat small | grep -q ^keptafter1after2
		exits 70 dlm check journal $(cat token)
		code=0; DLM_SESSION=$(cat session) DLM_LOCK=journal DLM_TOKEN=$(cat token) dlm renew 2> err || code=$?
		test $code = 70
		grep -q 'lost when the cluster was restored' err
		dlm sessions -o json | grep -q '^\[\]$'
		new=$(dlm lock journal -- sh -c 'echo $DLM_TOKEN')
		test "$new" -gt "$(cat token)"
		dlm append journal small --data more`)
}

// A token of a dropped audience keeps its session, and the server refuses all else as overloaded.
func TestBackupWithAFormerToken(t *testing.T) {
	t.Parallel()
	j := &jwtTest{T: t, dir: t.TempDir(), issuer: issuer.New("https://issuer.test")}
	j.run("dlm certs ca; dlm certs issue server --host a.example; dlm certs issue root")
	serve := func(audience string) (stop func()) {
		j.addr, stop = startSecuredServerOn(t, filepath.Join(j.dir, "data"), filepath.Join(j.dir, "certs"), "root", func(o *grpcserver.Options) {
			o.OIDC = grpcserver.OIDC{
				Audience: audience, Transport: j.issuer, Issuers: []grpcserver.OIDCIssuer{{Name: "ci", URL: j.issuer.URL}},
			}
		})
		return stop
	}
	stop := serve("old")
	j.issue("token", "job", "old")
	j.run(`printf '%s\n' 'root operate' '@oidc:ci:job acquire *' | root rights set - --yes; dlm acquire a --ttl 10m`)
	stop()
	serve("new")
	j.run(`root status
		until grep -s 'refuses for now' err; do
			test $((++tries)) -lt 10
			exits 72 dlm backup b --connect-timeout ${tries}s 2> err
		done`)
}

func TestRestoreRefusals(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	addr, stop := startServerOn(t, filepath.Join(dir, "data"))
	defer stop()
	if code, out := shell(t, addr, dir, `set -e
		dlm append a file --data some-bytes
		dlm backup b
		head -c 200 b > cut
		sed 's/some-bytes/same-bytes/' b > changed
		gzip <b >packed
		mkdir -p used half disk/lost+found; touch used/thing; touch half/restore-unfinished`); code != 0 {
		t.Fatal(out)
	}
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"restore cut --check", 74, "corrupt at offset"},
		{"restore changed --check", 74, "checksum is"},
		{"restore changed --data new --now", 74, "checksum is"},
		{"restore data/LOCK --check", 1, "not a dlm backup"},
		{"restore b --data used --now", 1, "used is not empty: it contains thing"},
		{"restore b --data data --now", 1, "in use"},
		{"restore b --data half --now", 1, "remove the directory and restore again"},
		{"restore b", 2, "--check"},
		{"restore b --check --data new", 2, "--check"},
		{"restore b --data new --now --token-floor 9007199254740993", 2, "float64"},
		{"restore b --data new --now --token-floor -1", 2, "invalid"},
		{"restore b --data new", 2, "specify --wait or --now"},
		{"restore b --data new --wait 1m --now", 2, "--wait cannot be combined with --now"},
		{"restore b --data new --wait 0", 2, "--wait"},
		{"restore b --check --wait 1m", 2, "cannot be combined with --check"},
		{"restore missing --check", 1, "no such file"},
		{"restore", 2, "missing backup argument"},
		{"backup", 2, "missing file argument"},
		{"backup x --data used", 73, "not a server's data directory"},
		{"backup x --data data", 1, "in use"},
		{"backup nowhere/x", 1, "directory nowhere does not exist"},
		{"restore packed --check", 1, "packed is compressed; use 'gunzip < packed | dlm restore -"},
		{"restore b --data disk --now", 0, "restored to"},
	} {
		code, out := shell(t, addr, dir, "dlm "+c.args+" < /dev/null 2>&1")
		if code != c.code || !strings.Contains(out, c.want) {
			t.Errorf("dlm %s: exit code %d, want %d; %q does not say %q", c.args, code, c.code, out, c.want)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "new")); err == nil {
		t.Error("a refused restore has made a directory")
	}
}

// A backup to a stream cannot start over, so it reports the change of leader. A backup to a file is
// retried.
func TestBackupDuringTransfer(t *testing.T) {
	t.Parallel()
	a, _ := startMember(t)
	b, _ := startMember(t, a)
	c, _ := startMember(t, a)
	all, dir := strings.Join([]string{a, b, c}, ","), t.TempDir()
	// The file is larger than all buffers on its way, so the backup waits for its reader.
	code, out := shell(t, all, dir, `
		dlm members --wait 1m --voters 3 > /dev/null && head -c 24000000 /dev/zero | dlm append j f > /dev/null || exit 1
		dlm backup - | { head -c 1 && dlm members transfer && cat; } > /dev/null
		exit ${PIPESTATUS[0]}`)
	if code != exitUnreachable || !strings.Contains(out, "the leader has changed") || !strings.Contains(out, "Run the backup again") {
		t.Fatalf("exit code %d:\n%s", code, out)
	}

	whole := filepath.Join(dir, "whole")
	if code, out := shell(t, all, dir, "dlm backup whole"); code != 0 {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
	content, err := os.ReadFile(whole)
	if err != nil {
		t.Fatal(err)
	}
	attempts := 0
	v, err := recovery.BackupToFile(whole, true, func(w io.Writer) error {
		if attempts++; attempts < 3 {
			_, err := w.Write(content[:1000])
			return errors.Join(err, &explain.InterruptedBackup{LeaderChanged: true})
		}
		_, err := w.Write(content)
		return err
	})
	if err != nil || v.Bytes != int64(len(content)) {
		t.Errorf("after %d attempts the backup has %d of %d bytes: %v", attempts, v.Bytes, len(content), err)
	}
}
