package supervise

import (
	"context"
	"os"

	"dlm/cmd/dlm/internal/process/jobend"
)

// `dlm lock --detach` starts itself again in the background, because the shell waits for its exit. That
// detached dlm acquires the locks, and supervises the owner (see jobend/owner.go) as it would a command.
//
//	owner ---> dlm lock --detach <--socket--> detached dlm ---> watchdog
//	  |        prints the job's variables     renews, and serves the control socket
//	  +---> later children: the job

// Owner is the process for which a detached dlm holds its locks.
type Owner struct {
	jobend.Owner
	Session int    // its Unix session
	Title   string // what listings call it
	GitLab  bool   // it is the script of a GitLab job, whose container may end with it
}

// Subject returns what messages call the job of this owner, which may be the zero value.
func (o Owner) Subject() string {
	switch {
	case o.Runner:
		return "the build"
	case o.Exists():
		return "the script"
	}
	return "the command"
}

// Detached is the job of a detached dlm.
type Detached struct {
	Owner Owner
	// Address is that of the hold's control socket. It identifies the hold in the job's variables, which
	// the ID of a session would not: another cluster can have the same.
	Address string
	// Ready is called with Command.Env once the job may begin. An error means that it will not.
	Ready func(env []string) error
	// OnStuck is called, perhaps repeatedly, while only processes of another user keep the job from ending.
	OnStuck func(processes string)

	exited   chan struct{} // closed when the owner has exited
	status   *int          // then its wait status, if that is known
	releases chan release
	ended    chan struct{} // closed when Run returns
}

// IsDetached reports whether this process is a detached dlm.
func IsDetached() bool { return os.Args[0] == jobend.HolderName }

// OwnerExited is closed when the owner has exited.
func (d *Detached) OwnerExited() <-chan struct{} { return d.exited }

// release is a `dlm release` on its way to the job.
type release struct {
	pid  int
	loss chan error // gets the loss that is already stopping the script, or nil
}

// Release ends the job as the owner's success would. The owner goes on, and so do the processes that wait
// for the one with this ID. Release returns nil once released is closed, or ctx has ended.
//
// A script that a loss is stopping must not go on because its trap releases the lock. So Release then
// returns that loss, and has no effect. On GitLab nobody could release the lock after the script, so it is
// released first, and the waiting script is killed.
func (d *Detached) Release(ctx context.Context, pid int, released <-chan struct{}) (loss error) {
	r := release{pid, make(chan error, 1)}
	select {
	case d.releases <- r:
		loss = <-r.loss
	case <-d.ended:
	}
	if loss != nil && !d.Owner.GitLab {
		return loss
	}
	select {
	case <-released:
	case <-ctx.Done():
	}
	if loss != nil {
		d.killOwner()
	}
	return loss
}

func (d *Detached) killOwner() {
	select {
	case <-d.exited: // its ID may be another's by now
	default:
		if owner, err := os.FindProcess(d.Owner.PID); err == nil {
			_ = owner.Kill()
		}
	}
}

func (d *Detached) owner() jobend.Owner {
	if d == nil {
		return jobend.Owner{}
	}
	return d.Owner.Owner
}
