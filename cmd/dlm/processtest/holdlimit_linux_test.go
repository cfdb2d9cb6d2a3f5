package processtest

import (
	"io"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestTimeToStopBeforeAHoldLimit(t *testing.T) {
	runLabCases(t, map[string]labCase{
		"it takes at most half": {
			`
			exits 2 dlm lock a --hold-limit 1m --kill-after 31s -- touch ran; exits 1 test -e ran
			dlm lock a --ttl 40s --hold-limit 1h --kill-after 30m -- true`,
			[]string{"more than half of the hold limit", "SIGTERM after 29m58s, which leaves it --kill-after 30m"},
		},
		"renew refuses a limit, and keeps the old one": {
			`
			dlm lock a --ttl 1h --hold-limit 2h -- sh -c 'dlm renew --hold-limit 11s; test $? = 2 && dlm renew --hold-limit 1h'
			exits 2 dlm lock a --ttl 1h --kill-after 10m -- dlm renew --hold-limit 19m`,
			[]string{"11s leaves no time to work, because dlm stops the job 10s before", "more than half of the hold limit of 19m"},
		},
	})
}

// The shell of a lost reservation would ignore SIGTERM for an hour. Its job's cleanup gets no SIGHUP.
func TestLossEndsAnInteractiveShell(t *testing.T) {
	t.Parallel()
	for _, shell := range []string{"bash --norc -i", "dash -i"} {
		t.Run(shell, func(t *testing.T) {
			t.Parallel()
			addr, _ := startServer(t)
			r := jobRun{t: t, addr: addr, dir: t.TempDir()}
			r.terminal = true
			const job = `trap 'sleep 0.5; touch cleaned; exit' TERM; touch ready; while :; do sleep 0.05; done`
			caller := exec.Command("sh", "-c", "dlm lock a --ttl 3h --kill-after 1h -- "+shell)
			caller.Env = []string{"job=" + job, "HISTFILE=/dev/null"}
			keyboard, exited := r.start(caller)
			_, _ = io.WriteString(keyboard, `sh -c "$job"`+"\n")
			waitFor(t, "the job", exists(filepath.Join(r.dir, "ready")))
			wantOutput(t, addr, "dlm revoke a; cd "+r.dir+"; dlm lock a -- ls", "cleaned")
			<-exited
		})
	}
}
