package processtest

import (
	"os"
	"os/exec"
	"testing"

	"dlm/test/kit/testsize"
)

// suPrelude lets a script run "$su COMMAND", and wait for a file. "sh seen" outlasts the longest pause
// between two of dlm's looks at the job.
const suPrelude = `export su='su nobody -s /bin/sh -c'; chmod 777 .; umask 0
	echo 'until test -e $1 || ! test -e await; do sleep 0.1; done' >await
	echo 'for i in 1 2 3 4 5 6; do sleep 1; done' >seen
`

func runWithSu(t *testing.T, script, want string) {
	t.Helper()
	t.Parallel()
	if os.Getuid() != 0 || exec.Command("su", "nobody", "-s", "/bin/sh", "-c", "flock -V").Run() != nil {
		t.Skip("skipped: needs root, su and flock")
	}
	addr, _ := startServer(t)
	wantOutput(t, addr, jobRun{lock: "a"}.tools()+suPrelude+script, want)
}

func TestCleanupRestartsAServiceThroughSu(t *testing.T) {
	runWithSu(t, `
		echo 'exec 9>service; flock 9; nohup sh await never & exec 9>&-; sh seen' >restart
		$lock sh -c 'trap "\$su \"sh restart\"; exit 143" TERM; : >ready; sh await never' >/dev/null 2>&1 &
		sh await ready; kill $!; wait $!
		flock -n service true || echo the service runs`, "the service runs")
}

func TestNestedStepAfterSu(t *testing.T) {
	testsize.Slow(t)
	// timeout(1) signals both su and its group, which may arrive as one signal or two. A second one makes su
	// exit at once.
	for name, c := range map[string]struct{ end, want string }{
		"one SIGTERM":  {`kill $!; wait; sleep 2 && : >finish &`, "ended"},
		"two SIGTERMs": {`kill $!; sleep 0.1; kill $!; wait; sleep 2 && : >finish &`, "ended"},
		"SIGKILL":      {`kill -KILL $!; wait; sleep 2 && : >finish && : >leave &`, "ended"},
		"finished":     {`: >leave; wait`, "runs"},
	} {
		t.Run(name, func(t *testing.T) {
			runWithSu(t, `
				echo '(sh await finish; test -e finish && : >ended) & : >ready; exec sh await leave' >work
				echo '$again $su "exec sh work" >/dev/null 2>&1 &
					sh await ready; sh seen; `+c.end+`
					$again test -e ended && echo the work ended || echo the work runs' >steps
				$lock sh steps`, "the work "+c.want)
		})
	}
}

func TestWorkThatTheCommandsSuLeavesKeepsTheLock(t *testing.T) {
	runWithSu(t, `
		$lock $su '(sleep 1; : >ended) &'
		$next test -e ended && echo the work ended`, "the work ended")
}
