package supervise

import (
	"sync"
	"time"

	"dlm/cmd/dlm/internal/process/jobend"
)

// Nested adds the commands of nested `dlm lock`s of the same locks to a job. It is safe for concurrent
// use, and serves one call of [Run].
type Nested struct {
	entered   chan jobend.ID
	suQueries chan chan []int // see terminatedSuSessions
	ended     chan struct{}
}

// NewNested returns a value for Command.Nested.
func NewNested() *Nested {
	return &Nested{entered: make(chan jobend.ID), suQueries: make(chan chan []int), ended: make(chan struct{})}
}

func (n *Nested) close() { close(n.ended) }

// terminatedSuSessions makes the job read its processes, and returns the Unix sessions that `su -c` has
// made and whose su was terminated. See jobend/su.go.
func (n *Nested) terminatedSuSessions() []int {
	answer := make(chan []int, 1)
	select {
	case n.suQueries <- answer:
		return <-answer
	case <-n.ended:
		return nil
	}
}

// Step is the command of a nested `dlm lock`. It holds a connection to the enclosing dlm's control
// socket, which its children inherit.
type Step struct {
	id           jobend.ID
	visible      bool // dlm can see the process
	hasLeftovers func() bool
}

// Enter makes a process part of the job, unless the job has ended. socket is the [SocketID] of the
// connection that the process passes on to its children, or 0 if that is unknown.
func (n *Nested) Enter(pid int, socket uint64) (s Step, ok bool) {
	s.id, s.visible = identify(pid)
	var searching sync.Mutex // AtWork may run beside AwaitConnection
	search := watchLeftovers(pid, socket, n.terminatedSuSessions)
	s.hasLeftovers = func() bool {
		searching.Lock()
		defer searching.Unlock()
		return search()
	}
	select {
	case n.entered <- s.id:
		return s, true
	case <-n.ended:
		return Step{}, false
	}
}

func (s Step) runs() bool {
	now, alive := identify(s.id.PID)
	return s.visible && alive && now == s.id
}

// AtWork reports whether AwaitConnection or AwaitExit would have to wait.
func (s Step) AtWork(connected bool) bool { return s.runs() || connected && s.hasLeftovers() }

// AwaitExit waits for the command's exit. If dlm cannot see the process, it returns at once.
func (s Step) AwaitExit() {
	for pause := time.Millisecond; s.runs(); pause = min(2*pause, 50*time.Millisecond) {
		time.Sleep(pause)
	}
}

// AwaitConnection waits until the connection is closed, or only the command's daemons keep it open.
func (s Step) AwaitConnection(closed <-chan struct{}) {
	for pause := 10 * time.Millisecond; s.runs() || s.hasLeftovers(); pause = min(2*pause, 250*time.Millisecond) {
		select {
		case <-closed:
			return
		case <-time.After(pause):
		}
	}
}
