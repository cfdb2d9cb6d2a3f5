package check

import (
	"dlm/sim/internal/model"
	"dlm/sim/internal/observe"
)

// namedSlotChecker judges what only a client can know of named slots. It must report them as clean only
// if every user of the hold has, and must let a user join only a hold that its selector matches.
type namedSlotChecker struct {
	*Suite
	joined, cleaned map[useKey]int
}

func watchNamedSlots(s *Suite) {
	c := &namedSlotChecker{Suite: s, joined: map[useKey]int{}, cleaned: map[useKey]int{}}
	s.On.HoldJoined.Subscribe(c.holdJoined)
	s.On.MarkedClean.Subscribe(func(h observe.Hold) { c.cleaned[useKeyOf(h.Client, h.Session, h.Token)]++ })
	s.On.RequestSent.Subscribe(c.requestSent)
}

func (c *namedSlotChecker) holdJoined(j observe.Join) {
	c.joined[useKeyOf(j.Client, j.Session, j.Token)]++
	if j.Selector == "" {
		return
	}
	c.Checked("G6 reentry by selector")
	if !c.Log.Matches(j.Lock, j.Token, j.Selector) {
		c.Fail("G6", "a caller that selects %q joins token %d, which has other slots", j.Selector, j.Token)
	}
}

func (c *namedSlotChecker) requestSent(r observe.Request) {
	if op := r.GetRelease(); op != nil {
		c.checkEnding(r, op.GetToken())
	}
	for _, h := range r.GetClose().GetHolds() {
		c.checkEnding(r, h.GetToken())
	}
}

func (c *namedSlotChecker) checkEnding(r observe.Request, token uint64) {
	if !model.EndingOf(r.Request, token).GetClean() {
		return
	}
	c.Checked("G6 reported clean")
	key := useKeyOf(r.Client, r.GetSession(), token)
	if users := 1 + c.joined[key]; c.cleaned[key] < users {
		c.Fail("G6", "token %d is released as clean, but only %d of its %d users have said so", token, c.cleaned[key], users)
	}
}
