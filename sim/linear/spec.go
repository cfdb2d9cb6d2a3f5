package linear

import (
	"hash/crc32"
	"slices"
	"strings"

	"dlm/sim/history"
)

// spec is the sequential specification of locks and files. It is deterministic: a hold stays valid
// until an operation needs it to be ended or revoked. Ending it earlier would explain no additional
// history.
type spec struct {
	holds map[uint64]history.Hold
}

// state is immutable.
type state struct {
	at      int64 // the earliest possible time of this state
	last    uint64
	holds   []uint64 // tokens, ascending
	revoked []uint64
	files   []file // by name
}

type file struct {
	name string
	data string
	sum  uint32
}

// call is an operation with the interval [from, by] in which it took effect. The interval of an
// unanswered call never ends.
type call struct {
	*history.Op
	answered bool
	from, by int64
	index    int  // in search.calls
	read     bool // for an unanswered append: a read may have seen some of its bytes
}

func newSpec(holds []history.Hold) spec {
	m := spec{holds: map[uint64]history.Hold{}}
	for _, h := range holds {
		m.holds[h.Token] = h
	}
	return m
}

// step applies an operation. It returns the next state, and whether the client's observation is
// consistent with s.
func (m spec) step(s *state, op *call) (next *state, ok bool) {
	n := &state{at: max(s.at, op.from), last: s.last, holds: s.holds, revoked: s.revoked, files: s.files}
	switch op.Kind {
	case history.Grant:
		ok = op.Token > s.last
		m.endConflicting(n, op)
		n.last = op.Token
		n.holds = append(slices.Clone(n.holds), op.Token)
	case history.Release:
		ok = op.Token <= s.last
		n.drop(op.Token)
	case history.Refused:
		ok = op.Token <= s.last
		m.applyRefusal(n, op)
	case history.Append, history.Delete:
		ok = m.applyWrite(n, op)
	case history.View:
		ok = m.applyView(n, op)
	case history.Current:
		ok = n.current(op.Token)
	case history.ReadFile:
		f := n.file(op.File)
		ok = f != nil && uint64(len(f.data)) == op.Length && f.at(op.Offset, len(op.Data)) == string(op.Data)
	case history.NoFile:
		ok = n.file(op.File) == nil
	}
	return n, ok && n.at <= op.by
}

// endConflicting ends every hold that conflicts with a grant.
func (m spec) endConflicting(n *state, op *call) {
	for _, token := range slices.Clone(n.holds) {
		if m.conflicts(token, op.Op) {
			m.endHold(n, token)
		}
	}
}

// conflicts reports whether the token's hold must end before a grant.
func (m spec) conflicts(token uint64, grant *history.Op) bool {
	h := m.holds[token]
	return h.Lock == grant.Lock && !(h.Shared && grant.Shared)
}

// endHold ends a hold, and advances the time to its earliest possible end.
func (m spec) endHold(n *state, token uint64) {
	n.at = max(n.at, m.holds[token].Ends)
	n.drop(token)
}

// revokeHold revokes a hold, and advances the time to its earliest possible revocation. The hold
// still conflicts with grants.
func (m spec) revokeHold(n *state, token uint64) {
	n.at = max(n.at, m.holds[token].RevokeFrom)
	if slices.Contains(n.holds, token) && !slices.Contains(n.revoked, token) {
		n.revoked = append(slices.Clone(n.revoked), token)
		slices.Sort(n.revoked)
	}
}

// applyRefusal revokes or ends a hold, according to the refusal's reason. A revoked hold may already
// have ended.
func (m spec) applyRefusal(n *state, op *call) {
	if op.Revoked {
		m.revokeHold(n, op.Token)
	} else if slices.Contains(n.holds, op.Token) {
		m.endHold(n, op.Token)
	}
}

// applyWrite applies an append or a delete. An unanswered write that is not allowed counts as
// refused, and has no effect.
func (m spec) applyWrite(n *state, op *call) bool {
	if !m.writable(n, op) {
		return !op.answered
	}
	f := n.file(op.File)
	if op.Kind == history.Delete {
		n.files = slices.DeleteFunc(slices.Clone(n.files), func(x file) bool { return x.name == op.File })
		return f != nil || !op.answered
	}
	grown := file{name: op.File}
	if f != nil {
		grown = *f
	}
	offset := uint64(len(grown.data))
	grown.data += string(op.Data)
	grown.sum = crc32.Update(grown.sum, crc32.IEEETable, op.Data)
	n.files = append(slices.DeleteFunc(slices.Clone(n.files), func(x file) bool { return x.name == op.File }), grown)
	slices.SortFunc(n.files, func(a, b file) int { return strings.Compare(a.name, b.name) })
	return offset == op.Offset || !op.answered
}

// writable reports whether the operation's token permits writes.
func (m spec) writable(s *state, op *call) bool {
	return s.current(op.Token) && !m.holds[op.Token].Shared && m.holds[op.Token].Lock == op.Lock
}

// applyView ends and revokes holds to match a read of a lock's holders, and reports whether they then
// match exactly.
func (m spec) applyView(n *state, op *call) bool {
	for _, token := range slices.Clone(n.holds) {
		if m.holds[token].Lock == op.Lock && !listed(op.Holders, token) {
			m.endHold(n, token)
		}
	}
	for _, h := range op.Holders {
		known := m.holds[h.Token]
		switch {
		case !slices.Contains(n.holds, h.Token):
			return false
		case known.Session != h.Session, known.Shared != h.Shared, known.Lock != op.Lock:
			return false
		case h.Revoked:
			if n.current(h.Token) {
				m.revokeHold(n, h.Token)
			}
		case !n.current(h.Token):
			return false
		}
	}
	return true
}

func listed(holders []history.Holder, token uint64) bool {
	return slices.ContainsFunc(holders, func(h history.Holder) bool { return h.Token == token })
}

func (s *state) current(token uint64) bool {
	return slices.Contains(s.holds, token) && !slices.Contains(s.revoked, token)
}

func (s *state) drop(token uint64) {
	if i := slices.Index(s.holds, token); i >= 0 {
		s.holds = slices.Delete(slices.Clone(s.holds), i, i+1)
	}
	if i := slices.Index(s.revoked, token); i >= 0 {
		s.revoked = slices.Delete(slices.Clone(s.revoked), i, i+1)
	}
}

func (s *state) file(name string) *file {
	for i := range s.files {
		if s.files[i].name == name {
			return &s.files[i]
		}
	}
	return nil
}

func (f *file) at(offset uint64, n int) string {
	from := min(offset, uint64(len(f.data)))
	return f.data[from:min(from+uint64(n), uint64(len(f.data)))]
}
