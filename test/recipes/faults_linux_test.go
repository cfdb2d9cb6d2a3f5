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
	// In a job with a container, the same runner signals only `docker exec`, which forwards nothing.
	noSignal fault = "no-signal"
	// GitLab's Docker executor and Jenkins send each process SIGTERM, children first, and wait a while for
	// each. The work ends either before its parent gets the signal, or after every process has got it.
	childrenFirstInTime fault = "children-first-in-time"
	childrenFirstSlow   fault = "children-first-slow"
	// The runner gives up on a step without a signal, and starts again with the first.
	repeated     fault = "repeated"
	daemonLeft   fault = "daemon-left" // the work succeeds, and its daemon has all its descriptors
	revoked      fault = "revoked"     // the hold, or the waiter's session
	workFails    fault = "work-fails"
	leaderKilled fault = "leader-killed"
)

var (
	// commonFaults apply to every recipe, and specialFaults to the recipes that list them.
	commonFaults = []fault{
		termToShell, termToGroup, intToGroup, githubInTime, githubKills, childrenFirstInTime, childrenFirstSlow,
		revoked, workFails, leaderKilled,
	}
	specialFaults = []fault{noSignal, repeated, daemonLeft}
)

// signal returns the first signal of a cancellation, and 0 if the fault sends none.
func (f fault) signal() syscall.Signal {
	switch f {
	case termToShell, termToGroup, childrenFirstInTime, childrenFirstSlow:
		return syscall.SIGTERM
	case intToGroup, githubInTime, githubKills:
		return syscall.SIGINT
	}
	return 0
}

func (f fault) toGroup() bool { return f == termToGroup || f == intToGroup }

func (f fault) childrenFirst() bool { return f == childrenFirstInTime || f == childrenFirstSlow }

func (f fault) cancels() bool { return f.signal() != 0 || f == noSignal }

// harmless reports whether the job must succeed despite the fault.
func (f fault) harmless() bool { return f == leaderKilled || f == repeated || f == daemonLeft }

func (f fault) appliesTo(p phase) bool {
	switch p {
	case signingIn:
		return f.cancels() && !f.childrenFirst() // only 0.12's recipe for GitHub has this phase
	case waiting:
		return f != workFails && f != daemonLeft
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
	givesUp         flaw = "the job did not complete"
	hangs           flaw = "the job did not react"
)
