// Package supervise runs a command under locks that the caller already holds, until its job has ended.
// Package jobend decides when that is, and which signals to send. This package finds the processes
// (on macOS only those of the command's process group), sends the signals, and hands over the terminal.
//
// A watchdog process takes over if the caller is killed or suspended. The
// watchdog is the caller's own executable, which must call [Watchdog] when its only argument is
// [WatchdogVerb]. The package neither acquires nor releases locks, and works on Linux and macOS.
package supervise

import (
	"errors"
	"io"
	"os"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/process/jobend"
)

// Command describes what [Run] runs.
type Command struct {
	Path      string
	Args, Env []string
	// Detached replaces Path and Args if it is not nil.
	Detached *Detached
	// Locks belong to one session. Losing any of them terminates the command.
	Locks []*client.Lock
	// HoldLimit is the locks' hold limit, or 0 if they have none.
	HoldLimit time.Duration
	// KillAfter is the time between SIGTERM and SIGKILL after a cancellation, and, as far as the lease
	// allows, after a revocation.
	KillAfter time.Duration
	// KillAfterIsExplicit says that the user has chosen KillAfter. It then applies before a hold limit too.
	KillAfterIsExplicit bool
	// Linger is how long the rest of the job may outlive a command that has succeeded.
	Linger time.Duration
	// LeavesHelpers says that the processes which outlive the command are only helpers. Stopping them
	// after Linger is then no failure, and prints no message.
	LeavesHelpers bool
	// LeaveRunning lets background processes outlive the command, unless a lock was lost.
	LeaveRunning bool
	// SpareDaemons lets processes in other Unix sessions outlive a lost lock.
	SpareDaemons bool
	// Nested delivers the commands of nested `dlm lock`s that share these locks.
	Nested *Nested
	// Signals delivers the signals to forward. See [Notify].
	Signals <-chan os.Signal
	// OnSignal is called for each signal that asks the job to end or has ended the command, and may be
	// called twice for one. It must not block.
	OnSignal func()
	// WatchdogEnv is the watchdog's environment.
	WatchdogEnv []string
	// Stderr receives messages for the user. Writing to it must never block.
	Stderr io.Writer
	// Explain words the loss of a lock for those messages.
	Explain func(error) string
}

func (c Command) config() jobend.Config {
	span := c.Locks[0].Session().TTL()
	if c.HoldLimit > 0 {
		span = min(span, c.HoldLimit)
	}
	return jobend.Config{
		Owner: c.Detached.owner(), Span: span, KillAfter: c.KillAfter, KillAfterIsExplicit: c.KillAfterIsExplicit,
		Linger: c.Linger, LeavesHelpers: c.LeavesHelpers, LeaveRunning: c.LeaveRunning, SpareDaemons: c.SpareDaemons,
	}
}

// Subject returns what messages call the job.
func (c Command) Subject() string { return Owner{Owner: c.Detached.owner()}.Subject() }

// StopTime returns how long before a hold limit the job gets SIGTERM.
func (c Command) StopTime() time.Duration { return c.config().StopTime() }

// Result says how a command has ended.
type Result struct {
	// Code is its exit code, or NoCode. If a signal ends the wait for the processes that outlive the
	// command (its leftovers), Code is 128 plus that signal.
	Code int
	// Unobserved: the owner of a detached hold has exited, and dlm could not learn how.
	Unobserved bool
	// OutOfTime: it has succeeded, but its leftovers had to be stopped after Command.Linger.
	OutOfTime bool
	// Lost is why it had to be terminated, or was never started, or else nil.
	Lost error
	// Interrupt is a Ctrl-C that the caller must pass on with Repeat once the locks are released.
	Interrupt Interrupt
	// Outlived names the processes that have outlived the command, including daemons, or is "".
	Outlived string
}

// Interrupt says which processes still need the SIGINT of a Ctrl-C that has ended the command.
type Interrupt int

// The kinds of Interrupt.
const (
	NoInterrupt    Interrupt = iota
	InterruptSelf            // dlm has caught the SIGINT
	InterruptGroup           // the command had the terminal, so dlm's process group has missed it
)

// The usual Command.KillAfter and Command.Linger.
const (
	DefaultKillAfter = jobend.DefaultKillAfter
	DefaultLinger    = jobend.DefaultLinger
)

// LeftoverAdvice follows a message about processes that outlive a command.
const LeftoverAdvice = "If that is work, end the script with 'wait'. If it is a service, or a helper that other jobs may share,\n" +
	"pass --leave-running, or start it with setsid (nohup is not enough). If only this job uses it, --linger 1s stops it."

// NoCode is the code that [Run] returns if it did not try to start the command, or if a detached hold
// has ended without an exit code.
const NoCode = -1

// WatchdogVerb is the hidden subcommand that starts the watchdog.
const WatchdogVerb = "__guardian"

// Reasons for which [Run] terminates a command, besides the errors of a lost lock.
var (
	ErrWatchdog      = errors.New("the watchdog terminated the command")
	ErrHoldLimitNear = errors.New("the hold limit was about to expire")
	ErrLeaseNear     = errors.New("the lease was about to expire")
	// ErrOtherUser accompanies the reason if part of the command could not be terminated.
	ErrOtherUser = errors.New("some of its processes belong to another user")
)

// Exit codes, as a shell uses them.
const (
	exitFailed    = 1
	exitUsage     = 2
	ExitCannotRun = 126 // the command was found but could not be executed
	ExitNotFound  = 127 // the command was not found
	ExitSignal    = 128 // plus the number of the signal that ended the command
)
