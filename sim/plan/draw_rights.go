package plan

import (
	"fmt"
	"strings"
	"time"

	"dlm/sim/spec"
)

// changeRights has clients change the permissions while affected requests are in flight. The client
// that sets them usually keeps its permission to do so; all other permissions are random.
func changeRights(r spec.Chooser, p *Plan) {
	if len(p.Actors) == 0 {
		return
	}
	p.Config.Rights = true
	r.Times(2, 8, func(r spec.Chooser) {
		a := &p.Actors[r.IntN(len(p.Actors))]
		if len(a.Ops) == 0 {
			return
		}
		at := r.IntN(len(a.Ops))
		op := spec.Op{
			Kind: spec.OpSetRights, Think: r.Tail(0, time.Second), Async: r.Chance(500_000),
			Rights: drawRights(r, a.Client%spec.Callers),
		}
		a.Ops = append(a.Ops[:at:at], append([]spec.Op{op}, a.Ops[at:]...)...)
	})
}

func drawRights(r spec.Chooser, by int) string {
	var text strings.Builder
	line := func(principal, verbs, names string) { fmt.Fprintf(&text, "%s %s %s\n", principal, verbs, names) }
	if r.Chance(900_000) {
		line(spec.CallerName(by), "operate", "")
	}
	for i := range spec.Callers {
		principal := spec.CallerName(i)
		if r.Chance(700_000) {
			line(principal, "operate", "")
		}
		switch r.IntN(5) {
		case 0:
			line(principal, "acquire,append", "*")
		case 1:
			line(principal, "share,revoke", "lock-* pool-*")
		case 2:
			line(principal, "acquire", "lock-0 lock-2 pool-0")
			line(principal, "append", "file-0 file-1*")
		case 3:
			line(principal, "acquire,append,revoke", "lock-* file-*")
		}
	}
	if r.Chance(300_000) {
		line("*", "share", "lock-1*")
	}
	return text.String()
}
