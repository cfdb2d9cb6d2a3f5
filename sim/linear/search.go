package linear

import (
	"cmp"
	"slices"

	"github.com/anishathalye/porcupine"

	"dlm/sim/history"
)

// search is the specification plus pruning rules. It takes only steps of the specification, so it
// accepts no invalid history. It also rejects no valid history, because from every state that can be
// completed to a valid order, it allows a step to another such state. Each rule gives its reason.
// TestRules checks the rules in every reachable state, and TestAgainstEveryOrder compares the result
// with a brute-force search.
//
//   - A dead end is abandoned at once (viable, outlook).
//   - If an operation can safely go first, no other is tried (forcedNext).
//   - An unanswered call is tried where it may be observed, or after all answered calls (shouldTry).
//   - States that no remaining operation can distinguish are merged (canonical).
type search struct {
	spec
	calls      []*call // sorted by call.from
	due        []int   // the answered calls, sorted by call.by
	rank       []int   // for each grant, the number of grants with a lower token
	uses       map[uint64]*uses
	files      map[string][]int // the calls on each file
	equivalent [][]int          // for each unanswered call, the earlier interchangeable calls
	steps      int
	maxSteps   int
	// For the report: deepest is the state after the longest valid prefix, and stuck lists the calls
	// that could not follow it.
	deepest *node
	stuck   []*call
}

// uses lists the calls that depend on a token.
type uses struct {
	held       []int // answered calls that need the hold to exist
	current    []int // those among them that also need it to be unrevoked
	unanswered []int // unanswered writes under the token
}

// node is an immutable search state: a state of the specification, and the set of applied calls.
type node struct {
	*state
	done  []uint64 // a bit for each call
	depth int
	// left counts the answered calls that remain, and granted counts the applied grants.
	left, granted int
	// until is the earliest deadline of the remaining answered calls.
	until int64
	alive bool  // no rule has found this state to be a dead end
	first *call // if not nil, the only call to try next
	views []fileView
	key   stateKey
}

func newSearch(s spec, calls []*call, maxSteps int) *search {
	m := &search{spec: s, calls: calls, maxSteps: maxSteps, uses: map[uint64]*uses{}, files: map[string][]int{}}
	slices.SortStableFunc(calls, func(a, b *call) int { return cmp.Compare(a.from, b.from) })
	m.rank, m.equivalent = make([]int, len(calls)), make([][]int, len(calls))
	for i, c := range calls {
		c.index = i
		if c.answered {
			m.due = append(m.due, i)
		}
		if c.File != "" {
			m.files[c.File] = append(m.files[c.File], i)
		}
		m.indexUses(c)
		c.read = !c.answered && slices.ContainsFunc(calls, func(x *call) bool {
			if x.Kind != history.ReadFile || x.File != c.File {
				return false
			}
			_, visibly := mayContain(x.Op, c.Data)
			return visibly
		})
	}
	for i, c := range calls {
		for j, other := range calls {
			earlier := other.Token < c.Token || other.Token == c.Token && j < i
			if c.Kind == history.Grant && other.Kind == history.Grant && earlier {
				m.rank[i]++ // a second grant of the same token is never valid
			}
			if j < i && interchangeable(c, other) {
				m.equivalent[i] = append(m.equivalent[i], j)
			}
		}
	}
	slices.SortStableFunc(m.due, func(i, j int) int { return cmp.Compare(calls[i].by, calls[j].by) })
	return m
}

func (m *search) usesOf(token uint64) *uses {
	if m.uses[token] == nil {
		m.uses[token] = &uses{}
	}
	return m.uses[token]
}

func (m *search) indexUses(c *call) {
	if !c.answered {
		u := m.usesOf(c.Token)
		u.unanswered = append(u.unanswered, c.index)
		return
	}
	for _, token := range requiredTokens(c.Op) {
		u := m.usesOf(token)
		u.held = append(u.held, c.index)
		if !slices.ContainsFunc(c.Holders, func(h history.Holder) bool { return h.Token == token && h.Revoked }) {
			u.current = append(u.current, c.index)
		}
	}
}

func (m *search) porcupine() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return m.begin() },
		Step: func(s, in, _ any) (bool, any) {
			m.steps++
			if m.steps > m.maxSteps {
				return false, s // ends the search quickly; Check reports it as undecided
			}
			before, op := s.(*node), in.(*call)
			next, ok := m.try(before, op)
			if ok && (m.deepest == nil || next.depth > m.deepest.depth) {
				m.deepest, m.stuck = next, nil
			} else if !ok && before == m.deepest && op.answered {
				m.stuck = append(m.stuck, op)
			}
			return ok, next
		},
		Equal: func(a, b any) bool { return a.(*node).key.equal(&b.(*node).key) },
		Hash:  func(s any) uint64 { return s.(*node).key.hash },
	}
}

// try applies a call, unless a rule prunes that step.
func (m *search) try(s *node, op *call) (*node, bool) {
	if m.pruned(s, op) {
		return s, false
	}
	n, ok := m.after(s, op)
	return n, ok && n.alive
}

// pruned reports whether a rule excludes op as the next step.
func (m *search) pruned(s *node, op *call) bool {
	if s.first != nil && s.first != op {
		return true
	}
	if op.Kind == history.Grant && m.rank[op.index] != s.granted {
		return true // tokens are granted in ascending order
	}
	return !op.answered && !m.shouldTry(s, op)
}

func (m *search) begin() *node {
	n := &node{state: &state{}, done: make([]uint64, (len(m.calls)+63)/64), left: len(m.due), alive: true}
	n.until = m.deadline(n)
	n.first = m.forcedNext(n)
	return n
}

// after returns the state after a call, and whether the specification allows the call.
func (m *search) after(s *node, op *call) (*node, bool) {
	next, ok := m.step(s.state, op)
	if !ok {
		return s, false
	}
	n := &node{
		state: next, done: slices.Clone(s.done), depth: s.depth + 1, left: s.left, granted: s.granted,
		views: s.views,
	}
	n.done[op.index/64] |= 1 << (op.index % 64)
	if op.answered {
		n.left--
	}
	if op.Kind == history.Grant {
		n.granted++
	}
	n.until = m.deadline(n)
	n.alive = m.viable(s, n)
	if op.File != "" {
		o := m.outlook(n, op.File)
		n.alive = n.alive && o.alive
		n.views = n.withView(op.File, o.view)
	}
	if n.alive {
		n.key = m.canonical(n)
		n.first = m.forcedNext(n)
	}
	return n, true
}

// deadline returns the earliest deadline of the remaining answered calls.
func (m *search) deadline(n *node) int64 {
	for _, i := range m.due {
		if !n.has(i) {
			return m.calls[i].by
		}
	}
	return history.Never
}

// viable reports whether the remaining calls may still be possible after the step from before to n:
//
//   - No remaining call's deadline has passed. The time therefore never distinguishes viable states.
//   - The step has not ended or revoked a hold in a way that a remaining call contradicts.
//
// outlook makes the corresponding check for files.
func (m *search) viable(before, n *node) bool {
	if n.at > n.until {
		return false
	}
	for _, token := range before.holds {
		u := m.uses[token]
		if u == nil {
			continue
		}
		if !slices.Contains(n.holds, token) && !n.hasAll(u.held) || !n.current(token) && !n.hasAll(u.current) {
			return false
		}
	}
	return true
}

// shouldTry reports whether to try an unanswered call next.
//
// After all answered calls, it is always tried. Before that, it must have an effect that may be
// observed; otherwise it can as well be ordered last. Interchangeable calls are tried only in call
// order, because the earlier one is possible wherever the later one is.
func (m *search) shouldTry(s *node, op *call) bool {
	if s.left == 0 {
		return true
	}
	return m.writable(s.state, op) && s.hasAll(m.equivalent[op.index]) && m.affectsRemaining(s, op)
}

// affectsRemaining reports whether a remaining call may depend on the unanswered call op. An append
// must be observable, or create a file that a remaining delete needs. A delete must remove a file so
// that a remaining call can follow. Any other effect can be omitted without a visible difference.
func (m *search) affectsRemaining(s *node, op *call) bool {
	f := s.file(op.File)
	after, _ := m.step(s.state, op)
	o := m.outlook(&node{state: after, done: s.done}, op.File)
	if op.Kind == history.Delete {
		return f != nil && o.seen
	}
	return o.seen || f == nil && o.removed
}

// forcedNext returns a call that can safely go first, or nil. Such a call is valid here, and can be
// moved to the front of any valid order of the remaining calls. None of them must precede it
// (s.until), and none is affected: it changes nothing, or ends or revokes only holds that they do not
// need.
func (m *search) forcedNext(s *node) *call {
	for i, c := range m.calls {
		if c.from > s.until {
			break
		}
		if c.answered && !s.has(i) && m.canGoFirst(s, c) {
			return c
		}
	}
	return nil
}

// canGoFirst reports whether c is valid in s and affects no remaining call.
func (m *search) canGoFirst(s *node, c *call) bool {
	held := slices.Contains(s.holds, c.Token)
	switch c.Kind {
	case history.Refused:
		if c.Token > s.last {
			return false
		}
		if c.Revoked {
			return m.holds[c.Token].RevokeFrom <= s.until && (!s.current(c.Token) || m.revocable(s, c.Token))
		}
		return !held || m.irrelevant(s, c.Token)
	case history.Release:
		return c.Token <= s.last && (!held || m.unused(s, c.Token))
	case history.Current:
		return s.current(c.Token)
	case history.View:
		return m.viewCanGoFirst(s, c)
	case history.ReadFile, history.NoFile:
		_, ok := m.step(s.state, c)
		return ok
	}
	return false
}

// viewCanGoFirst reports whether a read of holders is valid in s, and ends or revokes only holds that
// no remaining call needs.
func (m *search) viewCanGoFirst(s *node, c *call) bool {
	for _, token := range s.holds {
		if m.holds[token].Lock == c.Lock && !listed(c.Holders, token) && !m.irrelevant(s, token) {
			return false
		}
	}
	for _, h := range c.Holders {
		if h.Revoked && s.current(h.Token) && !(m.revocable(s, h.Token) && m.holds[h.Token].RevokeFrom <= s.until) {
			return false
		}
	}
	_, ok := m.step(s.state, c)
	return ok
}

// unused reports whether no remaining call needs the hold to exist.
func (m *search) unused(s *node, token uint64) bool {
	u := m.uses[token]
	return u == nil || s.hasAll(u.held) && s.hasAll(u.unanswered)
}

// irrelevant reports whether the hold's existence no longer matters: no remaining call needs it, or
// must precede its earliest end.
func (m *search) irrelevant(s *node, token uint64) bool {
	return m.unused(s, token) && m.holds[token].Ends <= s.until
}

// revocable reports whether no remaining call needs the hold to be unrevoked.
func (m *search) revocable(s *node, token uint64) bool {
	u := m.uses[token]
	return u == nil || s.hasAll(u.current) && s.hasAll(u.unanswered)
}

// requiredTokens returns the tokens whose holds must exist when op takes effect.
func requiredTokens(op *history.Op) (tokens []uint64) {
	switch op.Kind {
	case history.View:
		for _, h := range op.Holders {
			tokens = append(tokens, h.Token)
		}
	case history.Append, history.Delete, history.Current:
		if op.Return != history.Never {
			tokens = append(tokens, op.Token)
		}
	}
	return tokens
}

func (n *node) has(i int) bool { return n.done[i/64]>>(i%64)&1 == 1 }

func (n *node) hasAll(calls []int) bool {
	for _, i := range calls {
		if !n.has(i) {
			return false
		}
	}
	return true
}
