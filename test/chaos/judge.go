//go:build linux

package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"dlm/sim/history"
	"dlm/sim/linear"
	"dlm/test/chaos/seen"
)

// tokens must grow: a grant that was asked for after another one had been answered has a larger token (G3).
func tokens(events []seen.Event) error {
	var grants []seen.Event
	for _, e := range events {
		if e.Kind == seen.Granted {
			grants = append(grants, e)
		}
	}
	answered := slices.Clone(grants)
	slices.SortFunc(answered, func(a, b seen.Event) int { return cmp.Compare(a.Return, b.Return) })
	slices.SortFunc(grants, func(a, b seen.Event) int { return cmp.Compare(a.Call, b.Call) })
	lock := map[uint64]string{}
	var most seen.Event
	for _, g := range grants {
		for len(answered) > 0 && answered[0].Return < g.Call {
			if answered[0].Token > most.Token {
				most = answered[0]
			}
			answered = answered[1:]
		}
		if before, twice := lock[g.Token]; twice {
			return fmt.Errorf("G3: token %d was granted twice, for %q and for %q", g.Token, before, g.Lock)
		}
		if g.Token <= most.Token {
			return fmt.Errorf("G3: lock %q was granted with token %d after %q had been with %d", g.Lock, g.Token, most.Lock, most.Token)
		}
		lock[g.Token] = g.Lock
	}
	return nil
}

// belief is when a client said that it held a token: surely not before from, and still at till.
type belief struct {
	seen.Event
	from, till int64
}

// beliefs must not overlap: no two clients say at the same instant that they hold conflicting locks (G2).
func beliefs(events []seen.Event) error {
	held := map[uint64]*belief{}
	locks := map[string][]*belief{}
	for _, e := range events {
		if e.Kind != seen.Believed {
			continue
		}
		b := held[e.Token]
		if b == nil {
			b = &belief{Event: e, from: e.Return, till: e.Call}
			held[e.Token] = b
			locks[e.Lock] = append(locks[e.Lock], b)
		}
		b.from, b.till = min(b.from, e.Return), max(b.till, e.Call)
	}
	for _, all := range locks {
		slices.SortFunc(all, func(a, b *belief) int { return cmp.Compare(a.Token, b.Token) })
		var last, exclusive *belief // of those before, the one that was believed in for longest
		for _, b := range all {
			before := exclusive
			if !b.Shared {
				before = last
			}
			if before != nil && b.from < before.till {
				return fmt.Errorf("G2: at the same time %d held %q under token %d and %d under token %d, for %v",
					before.Thread, b.Lock, before.Token, b.Thread, b.Token, time.Duration(before.till-b.from))
			}
			if last == nil || b.till > last.till {
				last = b
			}
			if !b.Shared && (exclusive == nil || b.till > exclusive.till) {
				exclusive = b
			}
		}
	}
	return nil
}

// historyOf is what package linear judges.
func historyOf(events []seen.Event) history.History {
	var h history.History
	holds := map[uint64]*history.Hold{}
	written := map[string]bool{}
	for _, e := range events {
		switch e.Kind {
		case seen.Granted:
			holds[e.Token] = &history.Hold{Token: e.Token, Session: e.Session, Lock: e.Lock, Shared: e.Shared, Ends: e.Call, RevokeFrom: history.Never}
		case seen.Appended:
			written[e.Data] = true
		}
	}
	kinds := map[seen.Kind]history.Kind{
		seen.Granted: history.Grant, seen.Released: history.Release, seen.Refused: history.Refused, seen.Current: history.Current,
		seen.Appended: history.Append, seen.Trying: history.Append, seen.Read: history.ReadFile, seen.Missing: history.NoFile,
	}
	for _, e := range events {
		if hold := holds[e.Token]; hold != nil && e.Kind == seen.Believed {
			hold.Ends = max(hold.Ends, e.Call) // not before its holder was right to believe in it
		}
		kind, known := kinds[e.Kind]
		if !known || e.Kind == seen.Trying && written[e.Data] {
			continue
		}
		op := history.Op{
			Kind: kind, Client: e.Thread, Call: e.Call, Return: e.Return, Session: e.Session, Lock: e.Lock, Token: e.Token, Shared: e.Shared,
			File: e.File, Offset: e.Offset,
		}
		switch e.Kind {
		case seen.Trying:
			op.Return = history.Never
			op.Data = []byte(e.Data)
		case seen.Appended:
			op.Data = []byte(e.Data)
		case seen.Read:
			op.Data, op.Length = []byte(e.Data), uint64(len(e.Data))
		case seen.Refused:
			op.File = ""
		}
		h.Ops = append(h.Ops, op)
	}
	for _, hold := range holds {
		h.Holds = append(h.Holds, *hold)
	}
	return h
}

// judge says what the workers saw that cannot be.
func judge(events []seen.Event) (linear.Verdict, error) {
	if err := tokens(events); err != nil {
		return linear.Verdict{}, err
	}
	if err := beliefs(events); err != nil {
		return linear.Verdict{}, err
	}
	v := linear.Check(historyOf(events), 0)
	if v.Wrong != "" {
		return v, fmt.Errorf("G4, G5 or G6: %s", v.Wrong)
	}
	return v, nil
}
