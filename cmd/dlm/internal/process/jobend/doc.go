// Package jobend decides when the job of `dlm lock` has ended, and which of its processes get which
// signal until then. Events, clock readings and process tables go in; signals and "release now" come
// out. It reads no clock and makes no system call. dlm runs a [Machine], and so does its watchdog, a
// second process that stops the job if dlm is killed or suspended. In this package, a session is a Unix
// session unless the text says otherwise.
//
//	             Exited          Signaled, or leftovers
//	 running -------------> exited ------------------> cancelled
//	    |  \                   |      are out of time      ^ |
//	    |   +------------------|-- Exited, after or -------+ |
//	    |                      v   by a signal               |
//	    +------------------> lost <--------------------------+
//	         Lose, TakeOver
//
//	phase      the job is                     SIGTERM     SIGKILL
//	exited     the descendants, not daemons   none        none
//	cancelled  the same                       see below   after KillAfter
//	lost       all descendants                see below   by the lease and the Cause
//
// Leftovers are the processes of the job that outlive the command. They have Config.Linger after a
// success, and only a moment after a failure.
//
// A detached hold has an owner instead of a command: see owner.go.
//
// A daemon is a descendant outside the job's sessions. Those are dlm's session, the command's, and any
// that `su -c` has made for the command or for a part of the job that still runs. A few well-known
// helpers are daemons in any session (see helpers.go). A nested `dlm lock` of the same lock belongs to
// the job in every phase, with the descendants in its session. If it is a daemon, it is no leftover, and
// may take as long as it likes.
//
// SIGTERM goes to whole process groups, and to each at most once. So a process that a signal handler
// starts gets none. A group other than the command's gets it when its parent has exited, or
// halfway to SIGKILL, because that parent may want to stop it by itself.
package jobend
