package supervise

import (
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

// release is a `dlm release` that waits to hear whether it is accepted.
type release struct {
	pid     int
	refusal chan error
}

// Release ends the job as the owner's success would. The owner goes on, and so do the processes that wait
// for the one with this ID. Release does not wait for the rest of the job.
//
// If a loss is already stopping a script, Release returns that loss and has no effect. Otherwise a trap
// that releases the lock would let the script go on without it.
func (d *Detached) Release(pid int) error {
	r := release{pid, make(chan error, 1)}
	select {
	case d.releases <- r:
		return <-r.refusal
	case <-d.ended:
		return nil
	}
}

func (d *Detached) owner() jobend.Owner {
	if d == nil {
		return jobend.Owner{}
	}
	return d.Owner.Owner
}
