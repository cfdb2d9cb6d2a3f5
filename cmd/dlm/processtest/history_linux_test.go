package processtest

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"dlm/cmd/dlm/internal/command/show"
)

func TestHistory(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	run := func(script string) string {
		t.Helper()
		code, out := shell(t, addr, t.TempDir(), script)
		if code != 0 {
			t.Fatalf("%s: exit code %d:\n%s", script, code, out)
		}
		return out
	}
	if out := run("dlm history"); !strings.Contains(out, show.HistoryRecords) {
		t.Errorf("an empty history does not say what is recorded:\n%s", out)
	}
	run(`set -e
		dlm lock job/a -- sh -c 'exit 3' || true
		dlm acquire job/b --ttl 1m
		dlm revoke job/b --all --now --why "$(printf 'red \033[31m\tend')"
		dlm lock other -- true`)

	var holds []show.EndedView
	if err := json.Unmarshal([]byte(run("dlm history job/ -o json")), &holds); err != nil || len(holds) != 2 {
		t.Fatalf("%+v, %v", holds, err)
	}
	revoked, failed := holds[0], holds[1]
	if revoked.Reason != "lock_revoked" || revoked.Why != "red \x1b[31m\tend" || revoked.ExitStatus != nil {
		t.Errorf("the revoked hold is %+v", revoked)
	}
	if failed.Lock != "job/a" || failed.Label == "" || failed.ExitStatus == nil || *failed.ExitStatus != 3 {
		t.Errorf("the failed command is %+v", failed)
	}
	for _, date := range []string{failed.Began, failed.Ended} {
		if _, err := time.Parse(time.RFC3339, date); err != nil {
			t.Error(err)
		}
	}
	lost := run("dlm history --lost")
	if !strings.Contains(lost, `lock revoked: red \x1b[31m\tend`) || strings.Contains(lost, "job/a") {
		t.Errorf("the losses are:\n%s", lost)
	}
	// On a starved machine, the limit can pass before dlm has stopped the command.
	var stopped string
	for limit := 1; limit <= 16 && !strings.Contains(stopped, `"hold_limit"`); limit *= 2 {
		stopped = run(fmt.Sprintf("dlm lock slow --hold-limit %ds -- sleep 600; dlm history slow -o json", limit))
	}
	if !strings.Contains(stopped, `"hold_limit"`) {
		t.Errorf("a command that its hold limit has stopped is recorded as:\n%s", stopped)
	}
	if out := run("dlm __complete history jo"); !strings.HasPrefix(out, "job/b\njob/a\n:") {
		t.Errorf("the completions are:\n%s", out)
	}
}
