package slotmark

import (
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"dlm/test/kit/seeded"
)

type kind string

const (
	says   kind = "says"
	begins kind = "a nested command begins"
	ends   kind = "a nested command ends"
	signal kind = "a signal"
	answer kind = "the cluster confirms"
)

type event struct {
	Kind      kind
	Statement Statement
	Command   uint64
	Why       string // of an answer
}

// history is the model. It has no state but the events, and reads the manual's rules off them.
type history []event

func (h history) has(k kind) bool {
	return slices.ContainsFunc(h, func(e event) bool { return e.Kind == k })
}

// last returns the position of the last statement that counts and has one of the marks, or -1.
func (h history) last(marks ...Mark) int {
	for i, e := range slices.Backward(h) {
		counts := e.Kind == says && (!e.Statement.Nested || e.Statement.Mark == Dirty)
		if counts && slices.Contains(marks, e.Statement.Mark) {
			return i
		}
	}
	return -1
}

func (h history) running() (commands []uint64) {
	for _, e := range h {
		if e.Kind == begins && !slices.Contains(h, event{Kind: ends, Command: e.Command}) {
			commands = append(commands, e.Command)
		}
	}
	return commands
}

func (h history) refusal(s Statement) error {
	switch {
	case s.Nested && s.Mark != Dirty:
		return ErrNested
	case s.Mark == Clean && len(h.running()) > 0:
		return ErrInUse
	}
	return nil
}

func (h history) disables(e Ending) bool { return h.last(Disable) >= 0 || e.Disable != "" }

func (h history) why(e Ending) string {
	for _, said := range h {
		if s := said.Statement; s.Mark == Disable && !s.Nested && s.Why != "" {
			return s.Why
		}
	}
	return e.Disable
}

// sent returns the reasons that dlm has sent to the cluster: one for each Disable.
func (h history) sent() (reasons []string) {
	for i, e := range h {
		if e.Statement.Mark == Disable {
			reasons = append(reasons, h[:i+1].why(Ending{}))
		}
	}
	return reasons
}

// confirmed reports whether the cluster has confirmed the job's reason after the last Disable.
func (h history) confirmed() bool {
	return slices.Contains(h[h.last(Disable)+1:], event{Kind: answer, Why: h.why(Ending{})})
}

// saidClean returns the events after the job's last word, if that was Clean.
func (h history) saidClean() (later history, ok bool) {
	at := h.last(Clean, Dirty)
	return h[at+1:], at >= 0 && h[at].Statement.Mark == Clean
}

// causes returns everything that voids a Clean, given the events after it.
func (h history) causes(later history, e Ending) map[Cause]bool {
	return map[Cause]bool{
		Loss: e.Lost, Outlived: e.Outlived, Signal: later.has(signal),
		NestedUse: later.has(ends) || len(h.running()) > 0,
	}
}

func drawStatement(t *rapid.T) Statement {
	s := Statement{
		Mark:   rapid.SampledFrom([]Mark{Clean, Clean, Clean, Dirty, Disable}).Draw(t, "mark"),
		Nested: rarely(t, "nested"),
	}
	if s.Mark == Disable {
		s.Why = rapid.SampledFrom([]string{"", "battery", "screen"}).Draw(t, "why")
	}
	return s
}

func rarely(t *rapid.T, what string) bool { return rapid.IntRange(0, 4).Draw(t, what) == 4 }

func TestDrawnJobs(t *testing.T) {
	seeded.Each(t, 20, func(t *testing.T) { rapid.Check(t, runDrawnJob) })
}

func runDrawnJob(t *rapid.T) {
	var m Machine
	var h history
	for id := range rapid.Uint64Range(0, 8).Draw(t, "events") {
		h = append(h, drawEvent(t, &m, h, id)...)
		at := h.last(Clean, Dirty)
		if want := h.last(Disable) >= 0 || at >= 0 && h[at].Statement.Mark == Dirty; m.Soiled() != want {
			t.Fatalf("after %+v, Soiled is %t", h, m.Soiled())
		}
		if m.Why() != h.why(Ending{}) {
			t.Fatalf("after %+v, the reason to send is %q", h, m.Why())
		}
	}
	e := Ending{Lost: rarely(t, "lost"), Outlived: rarely(t, "outlived")}
	if rarely(t, "--disable-on-exit") {
		e.Disable = "exit code"
	}
	checkVerdict(t, h, e, m.End(e))
	if err := m.Say(drawStatement(t)); !errors.Is(err, ErrEnded) {
		t.Fatalf("a statement after the end returns %v", err)
	}
}

// drawEvent tells the machine of an event, and returns it unless it changes nothing.
func drawEvent(t *rapid.T, m *Machine, h history, id uint64) history {
	e := event{Kind: rapid.SampledFrom([]kind{says, says, says, begins, ends, ends, signal, answer, answer}).Draw(t, "event")}
	switch e.Kind {
	case says:
		e.Statement = drawStatement(t)
		got, want := m.Say(e.Statement), h.refusal(e.Statement)
		if !errors.Is(got, want) {
			t.Fatalf("after %+v, %+v returns %v, want %v", h, e.Statement, got, want)
		}
		if got != nil {
			return nil
		}
	case begins:
		e.Command = id
		m.NestedBegan(id)
	case ends:
		e.Command = rapid.Uint64Range(0, id).Draw(t, "command")
		m.NestedEnded(e.Command)
		if !slices.Contains(h.running(), e.Command) {
			return nil
		}
	case signal:
		m.Signaled()
	case answer: // to any of the requests, because answers may be late
		if len(h.sent()) == 0 {
			return nil
		}
		e.Why = rapid.SampledFrom(h.sent()).Draw(t, "reason")
		m.Confirmed(e.Why)
	}
	return history{e}
}

func checkVerdict(t *rapid.T, h history, e Ending, got Verdict) {
	want := Verdict{Disable: h.disables(e), Why: h.why(e)}
	if h.confirmed() && e.Disable == "" {
		want = Verdict{Disabled: true}
	}
	if later, ok := h.saidClean(); ok && !h.disables(e) {
		causes := h.causes(later, e)
		want.Clean = !causes[Loss] && !causes[Outlived] && !causes[Signal] && !causes[NestedUse]
		if !want.Clean && !got.Clean && !causes[got.Voided] {
			t.Fatalf("after %+v and %+v, the verdict names the cause %d", h, e, got.Voided)
		}
		if !want.Clean {
			want.Voided = got.Voided
		}
	}
	if got != want {
		t.Fatalf("after %+v and %+v, the verdict is %+v, want %+v", h, e, got, want)
	}
}

// A newer dlm may send a mark that this one does not know.
func TestUnknownMarkIsRefused(t *testing.T) {
	var m Machine
	if err := m.Say(Statement{Mark: "polished"}); !errors.Is(err, ErrUnknown) {
		t.Errorf("got %v, want %v", err, ErrUnknown)
	}
}
