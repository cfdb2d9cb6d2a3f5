package recipes

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"dlm/client"
	"dlm/test/kit/testsize"
)

// An input that the action does not pass on would be ignored silently.
func TestActionPassesEachInputOn(t *testing.T) {
	var action struct{ Inputs map[string]any }
	check(t, yaml.Unmarshal([]byte(readFile(t, "action/action.yml")), &action))
	list := regexp.MustCompile(`(?s)const flags = \[.*?\]`).FindString(readFile(t, "action/main.mjs"))
	reference := readFile(t, "docs/cli-reference.md")
	for name := range action.Inputs {
		if name != "lock" && (!strings.Contains(list, `"`+name+`"`) || !strings.Contains(reference, "--"+name)) {
			t.Errorf("the input %s does not become a flag of dlm", name)
		}
	}
}

func TestActionRefusesAJobWithADockerAction(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("SKIPPED: the action needs Node.js")
	}
	for _, ref := range []string{"v1", "release/v1"} {
		work := t.TempDir()
		root := filepath.Join(work, "_actions/acme/publish", ref)
		check(t, os.MkdirAll(root, 0o700))
		check(t, os.WriteFile(root+".completed", nil, 0o600))
		check(t, os.WriteFile(root+"/action.yml", []byte("runs:\n  using: 'docker'\n"), 0o600))
		cmd := exec.Command("node", filepath.Join(*manual, "action/main.mjs"))
		cmd.Env = []string{"INPUT_LOCK=a", "GITHUB_WORKSPACE=" + work + "/shop/shop"}
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "Docker action acme/publish/"+ref+",") {
			t.Errorf("%v:\n%s", err, out)
		}
	}
}

// act is an independent implementation of GitHub's runner. Here it runs the steps on this machine.
func TestActionUnderAct(t *testing.T) {
	testsize.Slow(t)
	act, err := exec.LookPath("act")
	if err != nil {
		t.Skip("SKIPPED: act is not installed (conda-forge: act)")
	}
	for _, f := range []fault{noFault, revoked} {
		t.Run(string(f), func(t *testing.T) {
			t.Parallel()
			tr := startUnderAct(t, act)
			tr.require("it works", func() bool { return isClosed(tr.work.started) })
			tr.expireTokens(nil, "")
			code := 0
			if f == revoked {
				_, err := tr.site.client.Revoke(t.Context(), tr.lock)
				check(t, err)
				tr.require("its work gets a signal", func() bool { return isClosed(tr.work.signalled) })
				code = 143
			}
			tr.checkOverlap()
			tr.work.end(code)
			tr.await(tr.runner.gone)
			slot, err := tr.site.client.TryLock(t.Context(), tr.lock, client.Pool())
			check(t, err)
			lost, dirty := f == revoked, slot.NamedSlots()[0].Dirty
			if len(tr.flaws) > 0 || tr.runner.failed != lost || dirty != lost || (tr.work.count() == 1) != lost {
				t.Errorf("flaws: %q; failed: %t; dirty: %t; works: %d", tr.flaws, tr.runner.failed, dirty, tr.work.count())
			}
		})
	}
}

func startUnderAct(t *testing.T, act string) pipeline {
	github := newGitHubSite(t, 2*time.Second)
	tr := &trial{t: t, site: github.site, work: listenForWork(t), patience: never, lock: fmt.Sprint("lock", locks.Add(1))}
	phone := client.SlotSpec{Name: "pixel", Attributes: map[string]string{"os": "android"}}
	_, err := tr.site.client.ApplyInventory(t.Context(), tr.lock, []client.SlotSpec{phone})
	check(t, err)
	dir := tr.workspace()
	step := manualsAction(t, tr.lock)
	repository := filepath.Dir(step.Uses)
	check(t, os.CopyFS(dir+"/repository/action", os.DirFS(repository+"/action")))
	step.Uses, step.With["ttl"] = "acme/dlm/action@v1", "1h"
	work := dir + "/work"
	workflow, err := json.Marshal(map[string]any{"on": "push", "jobs": map[string]any{"test": map[string]any{
		"runs-on": "self-hosted",
		"steps": []workflowStep{
			step, {Run: "nohup sleep 3600 >/dev/null 2>&1 &"}, // only a stop of it lets the device be clean
			{Run: `test "$DLM_SLOT_NAME" = pixel; ` + work}, {Run: `dlm lock "$DLM_LOCK/inner" -- ` + work + "; dlm mark --clean"},
		},
	}}})
	check(t, err)
	check(t, os.WriteFile(dir+"/workflow.yml", workflow, 0o600))
	env := slices.Concat(tr.environment(dir, ""), github.env, []string{"ACT_DISABLE_VERSION_CHECK=1"})
	tr.runner = &runner{shell: "dash", dir: dir, env: env}
	tr.runner.start(t, script("exec "+act+" -W workflow.yml -P self-hosted=-self-hosted --local-repository acme/dlm@v1="+dir+"/repository"+
		" --container-daemon-socket - --no-cache-server --action-offline-mode"))
	t.Cleanup(tr.cleanUp)
	return pipeline{tr, github}
}
