// Package jobend decides when the job of `dlm lock` has ended, and which of its processes get which
// signal until then. Events, clock readings and process tables go in; signals and "release now" come
// out. It reads no clock and makes no system call. dlm and its watchdog each run a [Machine].
//
//	             Exited                 Signaled
//	 running -------------> exited ------------------> cancelled
//	    |  \                   |                           ^ |
//	    |   +------------------|-- Exited, after or -------+ |
//	    |                      v   by a signal               |
//	    +------------------> lost <--------------------------+
//	         Lose, TakeOver
//
//	phase      the job is                     SIGTERM                      SIGKILL
//	exited     the command's group            once it is idle, or at 10 s  2 s later
//	cancelled  the descendants, not daemons   see below                    after KillAfter
//	lost       all descendants                see below                    by the lease and the Cause
//
// A hold limit shortens the times after a normal exit, so that leftovers do not turn it into a loss.
//
// A daemon is not in dlm's session, the command's, or one that `su -c` has made for a running step. A
// nested `dlm lock` of the same lock belongs to the job in every phase, with the descendants in its
// session. After a normal exit it may take as long as it likes, unless it is an ordinary leftover in the
// command's group.
//
// SIGTERM goes to whole process groups, and to each at most once. So a process that a signal handler
// starts gets none. A group other than the command's gets it when its parent has exited, or
// halfway to SIGKILL, because that parent may want to stop it by itself.
package jobend
