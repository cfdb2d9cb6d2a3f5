package processtest

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
)

// Each row is one command line, on the same server one after the other.
func TestSubcommands(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	text := filepath.Join(t.TempDir(), "text")
	if err := os.WriteFile(text, []byte("#!/no/such/interpreter\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args string
		code int
		says string
	}{
		{"lock a -- sh -c :", 0, ""},
		{"lock a -- sh -c exit${IFS}7", 7, ""},
		{"lock a -- sh -c kill${IFS}-9${IFS}$$", 137, ""},
		{"lock a -- env", 0, "DLM_LOCK=a\n"},
		{"lock a -- env", 0, "DLM_SERVER=" + addr},
		{"lock a -- no-such-command", 127, "not found"},
		{"lock a -- echo|cat", 127, "as separate words"},
		{"lock -- -5 -- env", 0, "DLM_LOCK=-5\n"},
		{"acquire --ttl 1m " + strings.Repeat("x", 100_000), 2, "xxx... (100003 bytes) the lock name has 100000 bytes"},
		{"lock a -- " + text, 126, "permission denied"},
		{"lock a --hold-limit 1d12h --lock-delay 5m -- true", 0, ""},
		{"append a file --data xyz", 0, "3 bytes at offset 0 of file"},
		{"append a file --data 123 -o json", 0, `"offset": 3`},
		{"append b file --data 123", 1, "bound to"},
		{"append a file --data", 2, "flag needs an argument"},
		{"append a", 2, "expected a lock name and a file name"},
		{"append a empty --data=", 0, "0 bytes at offset 0 of empty"},
		{"files", 0, "empty  a     0       00000000"},
		{"files fi -o json", 0, `"file": "file"`},
		{"cat file", 0, "xyz123"},
		{"cat file --offset 4", 0, "23"},
		{"cat file --offset 7", 73, "has only 6 bytes"},
		{"cat nothing", 73, `dlm: read "nothing" at 0: there is no file "nothing"`},
		{"cat", 2, "missing file argument"},
		{"rm file", 0, ""},
		{"rm file", 73, "there is no file"},
		{"status", 0, "last token"},
		{"status -o json", 0, `"version": "test"`},
		{"locks", 0, "LOCK"},
		{"locks -o json", 0, "[]"},
		{"locks free", 0, "no lock with the prefix free"},
		{"sessions", 0, "SESSION"},
		{"sessions -o json", 0, "[]"},
		{"check a 1", 70, "no: nobody holds a"},
		{"check a one", 2, `invalid token "one"`},
		{"check a", 2, "expected a lock name and a token"},
		{"check", 2, "DLM_LOCK"},
		{"renew", 2, "DLM_LOCK"},
		{"renew a", 2, "DLM_SESSION"},
		{"release a --session 9223372036854775807", 70, "this session ID was never issued"},
		{"revoke a", 73, "to revoke\nRun 'dlm locks', 'dlm sessions'"},
		{"revoke --session 9999", 73, "does not exist, or is already revoked"},
		{"revoke a --session 1", 2, "not both"},
		{"revoke", 2, "missing lock"},
		{"limits", 0, "30s"},
		{"limits -o json", 0, `"limit": "default-ttl"`},
		{"limits set default-ttl 45s", 0, ""},
		{"limits", 0, "45s"},
		{"limits set default-ttl 45", 2, "must be a duration"},
		{"limits set default-ttl 0", 2, "must not be 0"},
		{"limits set default-ttl 1ms", 2, "default-ttl is 1ms, outside min-ttl 500ms to max-ttl 24h0m0s"},
		{"limits set append-bytes 3x", 2, "must be a number of bytes"},
		{"limits set nope 1", 2, "the limits are sessions, locks"},
		{"limits set nope", 2, "expected a limit and its value"},
		{"limits nope", 2, "nope"},
		{"--version", 0, version},
		{"help lock", 0, "DLM_TOKEN"},
		{"completion bash", 0, "complete"},
		{"completion zsh", 0, "#compdef dlm"},
		{"completion fish", 0, "complete -c dlm"},
	} {
		start(t, addr, strings.Fields(c.args)...).end(c.code, c.says)
	}
}

// Usage errors are reported without a server.
func TestUsage(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args string
		code int
		says string
	}{
		{"lock", 2, "missing lock"},
		{"lock a", 2, "pass --detach"},
		{"lock a b", 2, "missing -- before the command"},
		{"lock a --", 2, "missing command"},
		{"lock a --and b --and a -- c", 2, "a is named twice"},
		{"lock a --try --wait 1s -- true", 2, "--try"},
		{"lock a --ttl -1s -- true", 2, "must not be negative"},
		{"lock a --ttl 10 -- true", 2, "such as 500ms, 30s, 5m"},
		{"lock a --ttl 0 -- true", 2, "must not be 0"},
		{"renew a --session 5 --hold-limit 0", 2, "must not be 0"},
		{"renew a --session=", 2, "must be a positive number"},
		{"acquire a --session 0", 2, "must be a positive number"},
		{"revoke a --token x", 2, "must be a positive number"},
		{"renew ''", 2, "the lock name is empty"},
		{"release ''", 2, "the lock name is empty"},
		{"release a b", 2, "expected one lock, but got 2"},
		{"lock a --tll 1s -- true", 2, "--tll"},
		{"lock -n a -- true", 2, "unknown flag -n for dlm lock; the equivalent is --try"},
		{"lock --timeout=5 a -- true", 2, "the equivalent is --wait"},
		{"lokc a -- true", 2, "lokc"},
		{"lokc", 2, "Try 'dlm --help'."},
		{"ls", 2, `unknown command "ls" for "dlm"` + "\nTry"},
		{"help nosuch", 2, `unknown command "nosuch"`},
		{"help limits set", 0, "Changes one limit"},
		{"version", 0, "dlm version " + version},
		{"cat f --offset -1", 2, "must be a whole number, 0 or more"},
		{"cat f --offset 99999999999999999999", 2, "the number is too large"},
		{"locks --watch=2s", 2, "as in '--watch --interval 2s'"},
		{"locks -w=5", 2, "as in '--watch --interval 2s'"},
		{"locks --deadlock=x", 2, "takes no value; write just --deadlock"},
		{"lock a --try=maybe -- true", 2, "write just --try"},
		{"lock a -E 300 -- true", 2, "must be a whole number from 0 to 255"},
		{"lock a -E x -- true", 2, "must be a whole number from 0 to 255"},
		{"bench --rate x", 2, "must be a number"},
		{"bench --workers x", 2, "must be a whole number"},
		{"members add 127.0.0.1:2", 2, "Start it with an empty data directory and --join"},
		{"members nosuch", 2, "Try 'dlm members --help'."},
		{"limits set locks -5", 2, "a limit must not be negative"},
		{"limits set locks 5.5", 2, "must be a non-negative integer"},
		{"acquire -5", 2, "as in 'dlm acquire -- -5'"},
		{"lock -5 -- true", 2, "as in 'dlm lock -- -5 -- COMMAND'"},
		{"backup /", 1, "/ is a directory; specify a file, such as /dlm.backup"},
		{"backup . --keep 0", 2, "must be a positive integer"},
		{"backup - --keep 1", 2, "need a directory"},
		{"backup . --keep 1 --force", 2, "cannot be combined"},
		{"backup . --keep 1 --list", 2, "cannot be combined"},
		{"backup /dev/null --keep 1", 1, "is not a directory"},
		{"backup /no/such/directory --keep 1", 1, "does not exist"},
		{"backup / --force", 1, "/ is a directory"},
		{"backup /no/such/directory/x", 1, "directory /no/such/directory does not exist"},
		{"locks a b", 2, "wrong number of arguments (2); usage: dlm locks [PREFIX]"},
		{"status x", 2, `status takes no arguments, but got "x"`},
		{"locks --tree", 2, "Try 'dlm locks --help'."},
		{"locks -o xml", 2, "table or json"},
		{"locks -w json", 2, "For the output format use -o json"},
		{"locks -w --interval 1ms", 2, "at least 100ms"},
		{"acquire", 2, "missing lock"},
		{"acquire a b", 2, "expected one lock, but got 2"},
		{"acquire a --export -o json", 2, "--export"},
		{"acquire a --session 1 --ttl 1s", 2, "--ttl"},
		{"status --connect-timeout -1s", 2, "must not be negative"},
		{"status --server foo", 2, "expected HOST:PORT"},
		{"status --server foo:1,bar", 2, `"bar"`},
		{"status --server http://127.0.0.1:50051", 2, "without http://: 127.0.0.1:50051"},
		{"lock a --server 127.0.0.1:99999 -- true", 2, "invalid port"},
		{"lock a --server 127.0.0.1:1 --connect-timeout 2s -- true", 72, "127.0.0.1:1"},
		{"acquire a --ttl 1m --server 127.0.0.1:1 --connect-timeout 2s", 72, "127.0.0.1:1"},
		{"revoke a --server 127.0.0.1:1 --connect-timeout 2s", 72, "127.0.0.1:1"},
	} {
		args := strings.Fields(c.args)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "''", "")
		}
		p := start(t, "127.0.0.1:1", args...)
		p.end(c.code, c.says)
		wantNoInternals(t, c.args, p.text())
	}
	for servers, says := range map[string]string{
		"127.0.0.1:2,127.0.0.1:1": ":\n  127.0.0.1:1: connection refused\n  127.0.0.1:2: connection refused\nIs the",
		"127.0.0.1:1":             "dlm: no answer from 127.0.0.1:1: connection refused\nIs the server running?",
	} {
		args := "status --connect-timeout $timeout --server " + servers
		wantNoInternals(t, args, shellDiagnosed(t, "127.0.0.1:1", 2*time.Second, "dlm "+args, says))
	}
}

func wantNoInternals(t *testing.T, args, out string) {
	t.Helper()
	if strings.Contains(out, "engine:") || strings.Contains(out, "client:") || strings.Contains(out, "rpc error") {
		t.Errorf("dlm %s speaks of its insides:\n%s", args, out)
	}
}

// dlm says so if the address is an HTTP server, such as the admin port.
func TestHTTPServerIsRecognized(t *testing.T) {
	t.Parallel()
	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	addr := web.Listener.Addr().String()
	for _, args := range []string{"status", "lock a -- true"} {
		shellDiagnosed(t, addr, 3*time.Second, "dlm --connect-timeout $timeout "+args, "an HTTP server, not a lock server, answers at "+addr)
	}
}

// Binary values survive in JSON, and are escaped in tables.
func TestBinaryValues(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	for _, value := range []string{"plain <&>", "\xff\xfe", "\x1b[2J", "ü"} {
		start(t, addr, "acquire", "a", "--ttl", "1h", "--value", value, "-o", "json").end(0, `"token"`)
		var locks []lockview.Lock
		p := start(t, addr, "locks", "-o", "json")
		p.end(0, "")
		if err := json.Unmarshal([]byte(p.out.String()), &locks); err != nil {
			t.Fatal(err)
		}
		h := locks[0].Holders[0]
		if text, encoded := output.BytesView([]byte(value)); h.Value != text || h.ValueBase64 != encoded || text == "" && encoded == "" {
			t.Errorf("%q: got %q and %q", value, h.Value, h.ValueBase64)
		}
		p = start(t, addr, "locks")
		p.end(0, "held")
		if strings.Contains(p.out.String(), "\x1b") || strings.Contains(p.out.String(), "\xff") {
			t.Errorf("%q goes to the terminal raw: %q", value, p.out.String())
		}
		start(t, addr, "revoke", "a", "--all", "--now").end(0, "revoked a")
	}
}

// Completion offers what the server has, and is silent without one.
func TestCompletion(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	if code, out := shell(t, addr, t.TempDir(), "dlm acquire db/main --ttl 1h && dlm append other logs/today --data x"); code != 0 {
		t.Fatal(out)
	}
	const script = `
		set -e
		dlm __complete locks d; dlm __complete lock d; dlm __complete append other l
		dlm __complete renew db/main --session ''; dlm __complete limits set default; dlm __complete status -o ''
		dlm __complete bench hand; dlm __complete lock --ttl '' >offered; grep -qx :4 offered
		` + serverResponds + `= dlm --server 127.0.0.1:1 __complete locks ''
		dlm completion bash >script; test -s script; bash -n script`
	wantOutput(t, addr, script, "db/main\n", "logs/today\n", "\t", "default-ttl\n", "json\n", "handoff\t")
}

// Servers of two clusters make every lock unsafe. The exit code tells that apart from a failed
// request.
func TestTwoClustersAreUnreachable(t *testing.T) {
	t.Parallel()
	a, _ := startServer(t)
	b, _ := startServer(t)
	for _, verb := range []string{"status", "acquire l --ttl 1m", "lock l -- true"} {
		code, out := shell(t, a+","+b, t.TempDir(), "dlm "+verb)
		if code != exitUnreachable || !strings.Contains(out, "only servers of one cluster") || strings.Contains(out, "running?") {
			t.Errorf("dlm %s ended with %d, want %d: %s", verb, code, exitUnreachable, out)
		}
	}
}
