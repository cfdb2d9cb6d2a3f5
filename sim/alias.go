package sim

import (
	"io"

	"dlm/sim/internal/check"
	"dlm/sim/internal/observe"
	"dlm/sim/internal/probe"
	"dlm/sim/trace"
)

// Failure is a violated guarantee. Number names it, such as "G2", Text says what a checker saw, and At
// says when. Invariant is set if the lock table's own check has found it.
type Failure = observe.Failure

// Required lists the names in [World.Checks] that every batch of seeds must have counted.
func Required() []string { return check.Required() }

// Probe is a rare situation that drawn plans must reach. It has a Name, and What says why it matters.
type Probe = probe.Probe

// ProbePrefix precedes a probe's name in [World.Counts].
const ProbePrefix = probe.Prefix

// Probes lists what plans with one server must reach.
func Probes() []Probe { return probe.All() }

// Situations lists what plans with several servers must reach, with a changing or a fixed membership.
func Situations(changing bool) []Probe { return probe.Situations(changing) }

// Package trace documents these types.
type (
	Event    = trace.Event
	Kind     = trace.Kind
	Lane     = trace.Lane
	Machine  = trace.Machine
	Recorder = trace.Recorder
)

// Package trace documents these constants.
const (
	Client        = trace.Client
	Server        = trace.Server
	Disk          = trace.Disk
	KindViolation = trace.KindViolation
	KindHeal      = trace.KindHeal
	KindFault     = trace.KindFault
	KindNote      = trace.KindNote
	KindUp        = trace.KindUp
	KindDown      = trace.KindDown
	KindFreeze    = trace.KindFreeze
	KindSend      = trace.KindSend
	KindDeliver   = trace.KindDeliver
	KindDrop      = trace.KindDrop
	KindCall      = trace.KindCall
	KindReturn    = trace.KindReturn
	KindAnswer    = trace.KindAnswer
	KindNotice    = trace.KindNotice
	KindConnect   = trace.KindConnect
	KindHeld      = trace.KindHeld
	KindLease     = trace.KindLease
	KindUnheld    = trace.KindUnheld
	KindCut       = trace.KindCut
	KindMend      = trace.KindMend
	KindEntry     = trace.KindEntry
	KindApply     = trace.KindApply
	KindGrant     = trace.KindGrant
	KindRevoke    = trace.KindRevoke
	KindEnd       = trace.KindEnd
	KindWait      = trace.KindWait
	KindUnwait    = trace.KindUnwait
	KindSession   = trace.KindSession
	KindLead      = trace.KindLead
	KindDisk      = trace.KindDisk
	KindDiskDone  = trace.KindDiskDone
	KindSegment   = trace.KindSegment
	KindSnapshot  = trace.KindSnapshot
	KindFile      = trace.KindFile
	KindSyncDir   = trace.KindSyncDir
)

// NewRecorder is [trace.NewRecorder].
func NewRecorder() *Recorder { return trace.NewRecorder() }

// WriteText is [trace.WriteText].
func WriteText(w io.Writer, events []Event) error { return trace.WriteText(w, events) }
