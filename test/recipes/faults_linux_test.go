package recipes

import "syscall"

type phase string

const (
	signingIn phase = "signing-in" // the recipe waits for its platform's token
	waiting   phase = "waiting"
	holding   phase = "holding"
)

type fault string

const (
	termToShell fault = "TERM-to-shell"
	termToGroup fault = "TERM-to-group"
	intToGroup  fault = "INT-to-group"
	// GitHub's runner sends the step's shell SIGINT, SIGTERM and SIGKILL, runs the steps that always
	// run, and kills what remains. Either the wait or the work ends right after SIGINT, or it outlasts all that.
	githubInTime fault = "GitHub-in-time"
	githubKills  fault = "GitHub-kills"
	revoked      fault = "revoked" // the hold, or the waiter's session
	workFails    fault = "work-fails"
	leaderKilled fault = "leader-killed"
)

var faults = []fault{termToShell, termToGroup, intToGroup, githubInTime, githubKills, revoked, workFails, leaderKilled}

// signal returns the first signal of a cancellation, and 0 for other faults.
func (f fault) signal() syscall.Signal {
	switch f {
	case termToShell, termToGroup:
		return syscall.SIGTERM
	case intToGroup, githubInTime, githubKills:
		return syscall.SIGINT
	}
	return 0
}

func (f fault) toGroup() bool { return f == termToGroup || f == intToGroup }

func (f fault) appliesTo(p phase) bool {
	switch p {
	case signingIn:
		return f.signal() != 0
	case waiting:
		return f != workFails
	}
	return true
}

// A flaw is a way in which a recipe goes wrong. The package comment defines them.
type flaw string

const (
	overlap         flaw = "the lock was free while the work still ran"
	startsCancelled flaw = "work started after the job was cancelled"
	hidesFailure    flaw = "the job exited with 0"
	leavesLock      flaw = "the lock stayed after the job had ended"
	givesUp         flaw = "the job did not survive the failover"
	hangs           flaw = "the job did not react"
)
