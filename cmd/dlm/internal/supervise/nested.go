package supervise

import (
	"time"

	"dlm/cmd/dlm/internal/jobend"
)

// Nested adds the commands of nested `dlm lock`s of the same locks to a job. It is safe for concurrent
// use, and serves one call of [Run].
type Nested struct {
	entered chan jobend.ID
	ended   chan struct{}
}

// NewNested returns a value for Command.Nested.
func NewNested() *Nested { return &Nested{make(chan jobend.ID), make(chan struct{})} }

func (n *Nested) close() { close(n.ended) }

// Enter makes a process part of the job, unless the job has ended. The returned function waits for
// the exit of that process. If dlm cannot see the process, the function returns at once.
func (n *Nested) Enter(pid int) (awaitExit func(), ok bool) {
	id, visible := identify(pid)
	select {
	case n.entered <- id:
	case <-n.ended:
		return nil, false
	}
	return func() {
		for pause := time.Millisecond; visible; pause = min(2*pause, 50*time.Millisecond) {
			if now, alive := identify(pid); !alive || now != id {
				return
			}
			time.Sleep(pause)
		}
	}, true
}
