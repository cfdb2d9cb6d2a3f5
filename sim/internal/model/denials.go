package model

import (
	"slices"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/observe"
)

// Denials checks that servers deny exactly the callers that the permissions exclude (G4, G6).
//
// It judges a response where the server sends it, because there the simulator knows the connection's
// credential. A client cannot know that: a late copy may reach it on a connection with another one.
type Denials struct {
	log      *Log
	requests map[requestOn]*arrivals
	reads    map[readOn]arrivedRead
}

// answerID identifies a request as its responses do.
type answerID struct {
	session, sequence uint64
	key               string // of an attach
}

func answerIDOf(a *dlmv1.Answer) answerID {
	return answerID{a.GetSession(), a.GetSequence(), string(a.GetKey())}
}

type requestOn struct {
	conn uint64
	answerID
}

// arrivals counts the copies of a request on one connection, by the caller's access at their
// arrival. Each denial uses up one.
type arrivals [otherName + 1]int

// NewDenials returns a checker for the servers that apply this log.
func NewDenials(log *Log) *Denials {
	return &Denials{log, map[requestOn]*arrivals{}, map[readOn]arrivedRead{}}
}

// Arrived records a frame that a server is about to process.
func (d *Denials) Arrived(on observe.Connection, f *dlmv1.ClientFrame) {
	by := d.log.credentialAt(on.Caller, on.Applied, on.Date)
	for _, r := range f.GetRequests() {
		id := requestOn{on.ID, answerID{r.GetSession(), r.GetSequence(), string(idempotencyKey(r))}}
		if d.requests[id] == nil {
			d.requests[id] = &arrivals{}
		}
		access := admitted
		if owner, exists := d.log.ownerAt(r.GetSession(), on.Applied); exists {
			access = by.accessTo(owner)
		}
		d.requests[id][access]++
	}
	for _, r := range f.GetReads() {
		if id := (readOn{on.ID, r.GetId()}); d.reads[id].read == nil {
			d.reads[id] = arrivedRead{r, on.Date}
		}
	}
}

// Sent checks a response to a request. It reports whether that rightly denies the caller the session.
// Such a denial is not the request's result.
func (d *Denials) Sent(on observe.Connection, a *dlmv1.Answer) (deniesSession bool) {
	copies := d.requests[requestOn{on.ID, answerIDOf(a)}]
	if copies == nil {
		copies = &arrivals{}
	}
	if a.GetReason() != dlmv1.Reason_REASON_DENIED {
		d.checkAdmitted(on, copies, a)
		return false
	}
	if hasEqual(d.log.answers[a.GetIndex()], a) && !hasEqual(d.log.sessionDenials, a) {
		return false // a result, which Log has checked
	}
	d.log.report.Checked("G4 denials")
	access := accessShownBy(a)
	switch {
	case copies[access] > 0 && a.GetSessionDeadline() == 0:
		copies[access]--
	case *copies != arrivals{} && hasEqual(d.log.sessionDenials, a):
		// Log has checked it. All connections with a copy of a pending request get its response.
	default:
		d.log.report.Fail("G4", "session %d is denied to %q, and the log up to position %d gives no reason for it: %v",
			a.GetSession(), on.Caller, on.Applied, a)
		return false
	}
	return true
}

// checkAdmitted requires that a result goes only to a caller that may act for the session.
func (d *Denials) checkAdmitted(on observe.Connection, copies *arrivals, a *dlmv1.Answer) {
	if isRefusal(a) || a.GetSequence() == 0 {
		return
	}
	d.log.report.Checked("G6 recipients")
	if copies[admitted] == 0 {
		d.log.report.Fail("G6", "a result of session %d goes to %q, which has not asked for it as the owner: %v",
			a.GetSession(), on.Caller, a)
	}
}

// accessShownBy returns the access for which a denial of a session has the right form.
func accessShownBy(denial *dlmv1.Answer) access {
	if denial.GetIndex() == 0 {
		return otherToken
	}
	return otherName
}

func hasEqual(answers []*dlmv1.Answer, a *dlmv1.Answer) bool {
	id := answerIDOf(a)
	return slices.ContainsFunc(answers, func(b *dlmv1.Answer) bool { return answerIDOf(b) == id && proto.Equal(a, b) })
}
