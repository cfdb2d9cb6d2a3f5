// Package history describes what the clients of a run observed of locks and files: their calls and
// answers, in true time, without any server-side knowledge. Package sim records a history and
// package linear checks it. The checker uses goroutines, so it cannot be part of the simulated
// world.
package history

import "math"

// Kind is the type of an Op.
type Kind string

// Values of Op.Kind.
const (
	Grant    Kind = "grant"     // Token of Lock was granted to Session
	Release  Kind = "release"   // Token was released
	Refused  Kind = "refused"   // a request was refused because Token is not current
	Append   Kind = "append"    // Data was appended to File at Offset under Token
	Delete   Kind = "delete"    // File was deleted under Token
	View     Kind = "view"      // a read saw the Holders of Lock
	Current  Kind = "current"   // a read saw that Token is current
	ReadFile Kind = "read-file" // a read saw Data at Offset of File, whose size was Length
	NoFile   Kind = "no-file"   // a read saw that there is no File
)

// Never is the return time of an unanswered call.
const Never = math.MaxInt64

// Op is one operation as its client saw it. It took effect at one instant between Call and Return, in
// nanoseconds of true time. An unanswered Append or Delete may or may not have taken effect.
type Op struct {
	Kind         Kind
	Client       int
	Call, Return int64
	Session      uint64
	Lock         string
	Token        uint64
	Shared       bool
	Revoked      bool // for Refused: the reason was a revocation
	File         string
	Offset       uint64
	Length       uint64
	Data         []byte
	Holders      []Holder
}

// Holder is a lock holder that a read saw.
type Holder struct {
	Session, Token  uint64
	Shared, Revoked bool
}

// Hold gives the earliest times at which a hold may have ended or been revoked. They follow from what
// the clients know: releases, closes and revocations that were sent, the hold limit, and the expiry
// of the lease after its last acknowledged renewal.
type Hold struct {
	Token, Session   uint64
	Lock             string
	Shared           bool
	Ends, RevokeFrom int64
}

// History holds the observations of a whole run.
type History struct {
	Ops   []Op
	Holds []Hold
}
