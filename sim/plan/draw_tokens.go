package plan

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"dlm/sim/spec"
)

// useTokensAndQuotas adds access tokens and quotas to the permissions that clients set. Half of the
// texts contain nothing else, which permits every operation.
func useTokensAndQuotas(r spec.Chooser, p *Plan) {
	if !p.Config.Rights {
		changeRights(r, p)
	}
	p.Config.Tokens = true
	watches := slices.ContainsFunc(p.Actors, func(a spec.Actor) bool {
		return slices.ContainsFunc(a.Ops, func(op spec.Op) bool { return op.Kind == spec.OpWatch })
	})
	for i := range p.Actors {
		for j := range p.Actors[i].Ops {
			op := &p.Actors[i].Ops[j]
			if op.Kind != spec.OpSetRights {
				continue
			}
			if r.Chance(500_000) {
				op.Rights = ""
			}
			op.Rights += drawTokens(r) + drawQuotas(r, watches)
		}
	}
}

func drawTokens(r spec.Chooser) string {
	var text strings.Builder
	for i := range spec.Callers {
		for which := range uint64(spec.TokensEach) {
			name := spec.CallerName(i)
			line := fmt.Sprintf("%s token %x", name, sha256.Sum256([]byte(spec.AccessToken(name, which))))
			switch r.IntN(4) {
			case 0:
			case 1:
				fmt.Fprintf(&text, "%s withdrawn lost\n", line)
			default:
				fmt.Fprintln(&text, line)
			}
		}
	}
	return text.String()
}

// drawQuotas draws quota lines. It sets no request quota if the plan has watchers, because they poll
// continuously and would fall behind.
func drawQuotas(r spec.Chooser, watches bool) string {
	var text strings.Builder
	for i := range spec.Callers + 1 {
		principal := "*"
		if i < spec.Callers {
			principal = spec.CallerName(i)
		}
		var quota string
		for _, of := range []struct {
			name               string
			share, least, most int
		}{
			{"sessions", 200_000, 1, 4},
			{"locks", 500_000, 1, 4},
			{"waiters", 400_000, 1, 2},
			{"requests", 600_000, 3, 12},
		} {
			if r.Chance(of.share) && !(watches && of.name == "requests") {
				quota += fmt.Sprintf(" %s=%d", of.name, of.least+r.IntN(of.most-of.least+1))
			}
		}
		if quota != "" {
			fmt.Fprintf(&text, "%s quota%s\n", principal, quota)
		}
	}
	return text.String()
}
