// Package seen is what a worker of the chaos test tells of what it has seen. It uses nothing, since workers are also built within the last
// release.
package seen

// Kind says what an Event is.
type Kind string

// The kinds.
const (
	Granted  Kind = "granted"  // Token of Lock
	Believed Kind = "believed" // the library said that Token is held
	Trying   Kind = "trying"   // to append Data, which no other append has
	Appended Kind = "appended" // Data, at Offset
	Refused  Kind = "refused"  // something under Token: it is not the current hold
	Current  Kind = "current"  // Token is the current hold
	Released Kind = "released" // Token
	Read     Kind = "read"     // all of File
	Missing  Kind = "missing"  // File
	Ended    Kind = "ended"    // the session, unasked; Data says why
)

// Event took place at one instant between Call and Return, by CLOCK_MONOTONIC in nanoseconds.
type Event struct {
	Kind    Kind   `json:"k"`
	Thread  int    `json:"t,omitempty"`
	Call    int64  `json:"c"`
	Return  int64  `json:"r"`
	Session uint64 `json:"s,omitempty"`
	Lock    string `json:"l,omitempty"`
	Token   uint64 `json:"n,omitempty"`
	Shared  bool   `json:"h,omitempty"`
	File    string `json:"f,omitempty"`
	Offset  uint64 `json:"o,omitempty"`
	Data    string `json:"d,omitempty"`
}
