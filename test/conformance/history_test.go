package conformance

// This file compares the cluster's history with what the holders were told.

import (
	"fmt"
	"slices"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/test/conformance/protocol"
)

// account is how a hold ended for its holder.
type account int

const (
	// toldLost is for a release that reported a loss, and for a hold that its holder never finished.
	toldLost account = iota
	// finished is for a release that reported no loss. The server may have ended the hold before it arrived.
	finished
	// confirmed is like finished, and the server has accepted the release.
	confirmed
)

func isLoss(record *dlmv1.EndedHold) bool {
	return record.GetEnd() >= dlmv1.EndedHold_END_SESSION_EXPIRED
}

// judgeRecord compares a holder's account with its record. The history has every loss, but it leaves out
// short holds, so the record may be nil.
func judgeRecord(g grant, told account, record *dlmv1.EndedHold) error {
	problem := ""
	switch {
	case told == toldLost && !isLoss(record):
		problem = "lost"
	case told == toldLost || !isLoss(record):
		return nil
	case told == confirmed:
		problem = "released"
	case record.GetGivenUp():
		problem = "finished"
	case record.GetEnd() == dlmv1.EndedHold_END_HOLD_LIMIT && g.HoldLimit == 0:
		problem = "finished, and had no hold limit on"
	default:
		return nil
	}
	return failed(truthful, "%v %s %q, but its record is {%v}", g, problem, g.Lock, record)
}

// account returns how the hold ended, unless any record would be true.
func (h *hold) account() (told account, known bool) {
	a := h.actor
	if h.forgotten {
		return 0, false
	}
	if h.ending != nil && h.ending.last.Error == protocol.Lost && h.ending.last.Held {
		return 0, false // Go also reports a loss that comes after the work, while its release is unanswered
	}
	if h.ending == nil || h.ending.last.Error == protocol.Lost {
		// A close tells the code under a lock to stop, and that code may well finish.
		return toldLost, !a.closed.Load()
	}
	awaited := a.process.library.has(awaitsReleases) && !h.grant.Background
	if awaited || a.proxy != nil && a.proxy.Released(h.grant.token) {
		return confirmed, true
	}
	return finished, true
}

// records returns the history of the run's locks, by token.
func (r *run) records() map[uint64]*dlmv1.EndedHold {
	ctx, cancel := r.bounded(harness)
	defer cancel()
	records := map[uint64]*dlmv1.EndedHold{}
	for record, err := range r.cluster.admin.History(ctx, client.HistoryFilter{Prefix: r.prefix}) {
		r.must(harness, err)
		r.require(records[record.GetToken()] == nil, truthful, "a hold has a second record: %v", record)
		records[record.GetToken()] = record
	}
	return records
}

// checkHistory must follow the end of all holds.
func (r *run) checkHistory() {
	records := r.records()
	for _, h := range r.holds {
		told, known := h.account()
		if err := judgeRecords(h.grants(), told, records); known && err != nil {
			panic(err)
		}
	}
}

// judgeRecords judges the locks of one acquire. The loss of one explains a loss, and the holder may
// have released the others. Only the release of the first is ever confirmed.
func judgeRecords(grants []grant, told account, records map[uint64]*dlmv1.EndedHold) error {
	if told == toldLost && slices.ContainsFunc(grants, func(g grant) bool { return isLoss(records[g.token]) }) {
		return nil
	}
	for _, g := range grants {
		if err := judgeRecord(g, told, records[g.token]); err != nil {
			return err
		}
		told = finished
	}
	return nil
}

func TestJudgeRecord(t *testing.T) {
	var (
		release = &dlmv1.EndedHold{End: dlmv1.EndedHold_END_RELEASED}
		closed  = &dlmv1.EndedHold{End: dlmv1.EndedHold_END_SESSION_CLOSED}
		expired = &dlmv1.EndedHold{End: dlmv1.EndedHold_END_SESSION_EXPIRED}
		givenUp = &dlmv1.EndedHold{End: dlmv1.EndedHold_END_SESSION_EXPIRED, GivenUp: true}
		limited = &dlmv1.EndedHold{End: dlmv1.EndedHold_END_HOLD_LIMIT}
	)
	for _, c := range []struct {
		told      account
		holdLimit float64
		record    *dlmv1.EndedHold
		want      check
	}{
		{toldLost, 0, expired, ""},
		{toldLost, 0, givenUp, ""},
		{toldLost, 0, release, truthful},
		{toldLost, 0, closed, truthful},
		{toldLost, 0, nil, truthful},
		{finished, 0, nil, ""},
		{finished, 0, closed, ""},
		{finished, 0, expired, ""},
		{finished, 1, limited, ""},
		{finished, 0, limited, truthful},
		{finished, 0, givenUp, truthful},
		{confirmed, 0, release, ""},
		{confirmed, 0, expired, truthful},
	} {
		t.Run(fmt.Sprint(c.told, c.holdLimit, c.record), func(t *testing.T) {
			g := grant{Request: request{HoldLimit: c.holdLimit}}
			if err := judgeRecord(g, c.told, c.record); checkOf(err) != c.want {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}
