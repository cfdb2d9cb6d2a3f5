// Package slotmark decides how `dlm lock` releases the named slots of one hold: as dirty, as clean, or
// disabled. Events go in, in the order in which dlm learns of them, and a [Verdict] comes out.
//
//	          Say(Clean)                 Signaled, NestedBegan
//	dirty -----------------> clean ------------------------------> voided
//	  ^                       | ^                                    |
//	  +------ Say(Dirty) -----+ +------------ Say(Clean) ------------+
//
// Only the job knows the state of its device, so only the job's own mark makes the slots clean. Any event
// that may have disturbed the device since then voids that mark.
//
// Nothing undoes Say(Disable). dlm passes it on to the cluster at once, and the release repeats it unless
// the cluster has confirmed it. A reason that the cluster has stays there, so only the first one counts.
package slotmark

import (
	"cmp"
	"errors"
	"slices"
)

// Mark is what a job says about its slots.
type Mark string

// The marks. They are sent over the control socket, so they must not change.
const (
	Clean   Mark = "clean"
	Dirty   Mark = "dirty"
	Disable Mark = "disable"
)

// Statement is one call of `dlm mark`.
type Statement struct {
	Mark Mark
	// Why is the reason for Disable, and may be empty.
	Why string
	// Nested is set if the mark comes from a nested `dlm lock` that shares the hold. Such a command does
	// not know what the rest of the job does with the slots.
	Nested bool
}

// The reasons for which [Machine.Say] refuses a statement.
var (
	ErrUnknown = errors.New("unknown mark")
	ErrNested  = errors.New("a nested command can only mark the slots as dirty")
	ErrInUse   = errors.New("a nested command still uses the slots")
	ErrEnded   = errors.New("the job has ended")
)

// Cause is why the mark Clean no longer counts.
type Cause int

// The causes.
const (
	NotVoided Cause = iota
	Loss
	Signal
	NestedUse
	Outlived
	Unobserved
)

// Machine follows one hold. The zero value is ready for use. It is not safe for concurrent use.
type Machine struct {
	said   Mark  // the last of Clean and Dirty, or ""
	voided Cause // the first Cause since said was set; it matters only for Clean

	disable   bool
	why       string
	confirmed bool // the cluster has disabled the slots for that reason, since the last Say(Disable)

	nested []uint64 // the nested commands that are at work
	ended  bool
}

// Say records a statement, unless it returns an error.
func (m *Machine) Say(s Statement) error {
	switch {
	case s.Mark != Clean && s.Mark != Dirty && s.Mark != Disable:
		return ErrUnknown
	case m.ended:
		return ErrEnded
	case s.Nested && s.Mark != Dirty:
		return ErrNested
	case s.Mark == Clean && len(m.nested) > 0: // a nested command may still dirty the slots
		return ErrInUse
	case s.Mark == Disable:
		m.disable, m.why, m.confirmed = true, cmp.Or(m.why, s.Why), false
	default:
		m.said, m.voided = s.Mark, NotVoided
	}
	return nil
}

// Why returns the reason to send to the cluster after Say(Disable). It is empty if the job has given none.
func (m *Machine) Why() string { return m.why }

// Confirmed reports that the cluster has disabled the slots for a reason that Why has returned.
func (m *Machine) Confirmed(why string) { m.confirmed = m.confirmed || why == m.why }

// NestedBegan reports a nested command that shares the hold, before it starts.
func (m *Machine) NestedBegan(id uint64) {
	m.nested = append(m.nested, id)
	m.void(NestedUse)
}

// NestedEnded reports the end of that command. It may be repeated.
func (m *Machine) NestedEnded(id uint64) {
	m.nested = slices.DeleteFunc(m.nested, func(other uint64) bool { return other == id })
}

// Signaled reports a signal that asks the job to end, or that has ended its command. A signal before the
// mark Clean does not void it, so that a cancelled job can still reset its device.
func (m *Machine) Signaled() { m.void(Signal) }

func (m *Machine) void(why Cause) { m.voided = cmp.Or(m.voided, why) }

// Soiled reports whether the job has marked the slots as dirty or disabled, whatever they were at the
// grant.
func (m *Machine) Soiled() bool { return m.said == Dirty || m.disable }

// Ending is what dlm knows once the job has ended. A lost lock, or a process that outlives the command,
// voids the mark Clean even if that mark came later.
type Ending struct {
	Lost     bool
	Outlived bool
	// Unobserved: dlm does not know whether a signal has ended the job. That voids Clean too.
	Unobserved bool
	// Disable is the reason for which --disable-on-exit applies, or "".
	Disable string
}

// Verdict is what the release says about the slots.
type Verdict struct {
	Clean   bool
	Disable bool
	Why     string // for Disable; empty if nobody has given a reason
	// Disabled is set instead of Disable if the cluster has already disabled the slots. The release must
	// not do that again, because an operator may have enabled them since.
	Disabled bool
	// Voided is why the slots stay dirty although the job's last mark was Clean.
	Voided Cause
}

// End returns the verdict. Say refuses all statements from then on.
func (m *Machine) End(e Ending) Verdict {
	m.ended = true
	if e.Unobserved {
		m.void(Unobserved)
	}
	if e.Outlived { // Outlived and Loss replace Signal, because they make dlm itself send signals
		m.voided = Outlived
	}
	if e.Lost {
		m.voided = Loss
	}
	switch {
	case m.confirmed && e.Disable == "":
		return Verdict{Disabled: true}
	case m.disable || e.Disable != "": // not clean, because the server may refuse to disable them
		return Verdict{Disable: true, Why: cmp.Or(m.why, e.Disable)}
	case m.said != Clean:
		return Verdict{}
	}
	return Verdict{Clean: m.voided == NotVoided, Voided: m.voided}
}
