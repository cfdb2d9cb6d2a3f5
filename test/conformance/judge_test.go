package conformance

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

// check names what a client has to satisfy.
type check string

const (
	safeLeases  check = "G2 safe leases"
	fencing     check = "G3 fencing"
	exactlyOnce check = "G4 exactly once"
	ordered     check = "appends keep their order"
	oneFile     check = "a read returns one file"
	fairness    check = "G7 fairness"
	noOrphans   check = "G8 no orphans"
	truthful    check = "the history is true"
	progress    check = "L1 calls complete"
	leaseKept   check = "L4 leases are renewed"
	noLoss      check = "no loss without need"
	result      check = "the expected result"
	staged      check = "the fault was injected"
	driverWorks check = "the driver works"
	harness     check = "the runner works"
)

// failure is a check that did not pass.
type failure struct {
	check check
	text  string
}

func (f *failure) Error() string { return fmt.Sprintf("%s: %s", f.check, f.text) }

func failed(c check, format string, args ...any) error {
	return &failure{c, fmt.Sprintf(format, args...)}
}

// checkOf returns the check that err reports, or "".
func checkOf(err error) check {
	if f, ok := errors.AsType[*failure](err); ok {
		return f.check
	}
	return ""
}

// grant is what the runner saw of one hold. Its times err in the client's favor.
type grant struct {
	protocol.Request
	who      string
	token    uint64
	reported time.Time // when the reply to the acquire had arrived
	claimed  time.Time // before the last question that the client answered with "held" was sent
}

func (g grant) String() string { return fmt.Sprintf("%s (token %d)", g.who, g.token) }

func (g grant) exclusive() bool { return !g.Shared && !g.Pool && g.Permits == 0 }

// judgeLeases checks G2. A hold with a lower token that was claimed after a grant had been reported
// was held, by its client's account, at the instant of that grant.
func judgeLeases(grants []grant) error {
	for _, g := range grants {
		taken := max(1, g.Weight)
		for _, earlier := range grants {
			if earlier.Lock != g.Lock || earlier.token >= g.token || !earlier.claimed.After(g.reported) {
				continue
			}
			taken += max(1, earlier.Weight)
			if g.exclusive() || earlier.exclusive() || g.Permits > 0 && taken > g.Permits {
				return failed(safeLeases, "%v said that it held %q at least %v after the grant to %v",
					earlier, g.Lock, earlier.claimed.Sub(g.reported), g)
			}
		}
	}
	return nil
}

// judgeOrder checks G7 for grants that are listed in the order in which they joined one queue.
func judgeOrder(queue []grant) error {
	for i := 1; i < len(queue); i++ {
		if queue[i].token < queue[i-1].token {
			return failed(fairness, "%v overtook %v", queue[i], queue[i-1])
		}
	}
	return nil
}

func TestJudgeLeases(t *testing.T) {
	var (
		alone  = protocol.Request{Lock: "a"}
		other  = protocol.Request{Lock: "b"}
		shared = protocol.Request{Lock: "a", Shared: true}
		light  = protocol.Request{Lock: "a", Permits: 3}
		heavy  = protocol.Request{Lock: "a", Permits: 3, Weight: 2}
	)
	at := func(r protocol.Request, token uint64, reported, claimed int64) grant {
		return grant{Request: r, token: token, reported: time.Unix(reported, 0), claimed: time.Unix(claimed, 0)}
	}
	for name, c := range map[string]struct {
		grants []grant
		want   check
	}{
		"in turn":                {[]grant{at(alone, 1, 1, 2), at(alone, 2, 3, 4)}, ""},
		"overlap":                {[]grant{at(alone, 1, 1, 4), at(alone, 2, 3, 3)}, safeLeases},
		"late report":            {[]grant{at(alone, 2, 3, 9), at(alone, 1, 5, 0)}, ""},
		"late report, then held": {[]grant{at(alone, 2, 3, 4), at(alone, 1, 5, 6)}, safeLeases},
		"two locks":              {[]grant{at(alone, 1, 1, 4), at(other, 2, 3, 4)}, ""},
		"readers":                {[]grant{at(shared, 1, 1, 4), at(shared, 2, 3, 4)}, ""},
		"reader, then writer":    {[]grant{at(shared, 1, 1, 4), at(alone, 2, 3, 4)}, safeLeases},
		"writer, then reader":    {[]grant{at(alone, 1, 1, 4), at(shared, 2, 3, 4)}, safeLeases},
		"all permits":            {[]grant{at(heavy, 1, 1, 9), at(light, 2, 2, 3), at(light, 3, 4, 9)}, ""},
		"too many permits":       {[]grant{at(heavy, 1, 1, 9), at(light, 2, 2, 9), at(light, 3, 4, 9)}, safeLeases},
	} {
		if err := judgeLeases(c.grants); checkOf(err) != c.want {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestJudgeOrder(t *testing.T) {
	if err := judgeOrder([]grant{{token: 1}, {token: 5}, {token: 6}}); err != nil {
		t.Error(err)
	}
	if err := judgeOrder([]grant{{token: 1}, {token: 6}, {token: 5}}); checkOf(err) != fairness {
		t.Errorf("an overtaken waiter: got %v", err)
	}
}

func TestSeedRepeatsFaults(t *testing.T) {
	draw := func(seed uint64, between proxy.Message) (fates []proxy.Fate) {
		rule := proxy.Drawn(seed, "client", proxy.Faults, 2, time.Second)
		for range 50 {
			rule(between)
			fates = append(fates, rule(acquireRequest))
		}
		return fates
	}
	if !slices.Equal(draw(1, renewedAnswer), draw(1, closeRequest)) {
		t.Error("the faults of one kind depend on the messages of another")
	}
	if slices.Equal(draw(1, renewedAnswer), draw(2, renewedAnswer)) {
		t.Error("two seeds have the same faults")
	}
}
