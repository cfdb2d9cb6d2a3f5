package processtest

import "testing"

// A step that has only the job's three variables, as in a container, cannot end the job's hold.
func TestOtherCommandsLeaveARunningJobAlone(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, `
		dlm lock a --ttl 10m -- sh -c '
			trap "touch revoked" TERM
			echo "DLM_LOCK=$DLM_LOCK DLM_TOKEN=$DLM_TOKEN DLM_SESSION=$DLM_SESSION" >new; mv new vars
			until test -e done; do sleep 0.05; done' &
		until test -e vars; do kill -0 $!; sleep 0.05; done
		step() { env $(cat vars) dlm "$@"; }
		exits 2 step release; exits 2 step renew; echo text | exits 2 step append a file
		(. ./vars; exits 2 dlm release a --session $DLM_SESSION)
		(. ./vars; exits 2 dlm acquire b --session $DLM_SESSION)
		step check
		(. ./vars; dlm revoke --session $DLM_SESSION)
		until test -e revoked; do kill -0 $!; sleep 0.05; done
		exits 2 step release; exits 71 dlm lock a --try -- true
		touch done; exits 70 wait $!`,
		"is pinned to a process", "run: dlm revoke a --token ", "then run: dlm revoke --now a --token ")
}
