package plan

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"dlm/netsim"
	"dlm/sim/internal/fault"
	"dlm/sim/spec"
)

// changeTokenFiles gives the clients token files, whose tokens are replaced, renamed, withdrawn and
// expire. All principals have all permissions, so only the owners of sessions matter.
func changeTokenFiles(r spec.Chooser, p *Plan) {
	c := &p.Config
	if c.Rights {
		return
	}
	c.Rights, c.TokenFiles, c.WallClocks = true, true, true
	operator := spec.Actor{Client: c.Clients - 1}
	think := time.Duration(0)
	r.Times(1, 3, func(r spec.Chooser) {
		text := "* operate\n* acquire,append *\n" + drawDatedTokens(r, c.Faulty)
		operator.Ops = append(operator.Ops, spec.Op{Kind: spec.OpSetRights, Think: think, Rights: text})
		think = r.Between(0, c.Faulty/2)
	})
	p.Actors = append(p.Actors, operator)
	const listedAt = time.Second // unless a fault delays the operator
	for client := range c.Clients {
		p.Faults = append(p.Faults, spec.Fault{At: listedAt, Kind: fault.Token, Client: client, Which: uint64(client)})
	}
	r.Times(2, 6, func(r spec.Chooser) {
		p.Faults = append(p.Faults, spec.Fault{
			At: r.Between(listedAt, c.Faulty), Kind: fault.Token, Client: r.IntN(c.Clients),
			Which: uint64(r.IntN(spec.Callers * spec.TokensEach)),
		})
	})
}

// drawDatedTokens lists every token. Some are withdrawn, and some expire within the given time.
func drawDatedTokens(r spec.Chooser, within time.Duration) string {
	var text strings.Builder
	for i := range spec.Callers {
		for which := range uint64(spec.TokensEach) {
			name := spec.CallerName(i)
			seconds := 1 + int(r.Between(0, within/2)/time.Second)
			expiry := fmt.Sprintf(spec.ExpiryFormat, seconds/60, seconds%60)
			state := netsim.Pick(r, "", "", "", " withdrawn lost", " # @expires="+expiry)
			fmt.Fprintf(&text, "%s token %x%s\n", name, sha256.Sum256([]byte(spec.AccessToken(name, which))), state)
		}
	}
	return text.String()
}

// drawQuietTokenFiles replaces a plan with one in which tokens change under long holds and waits.
// Little is logged, so the last entry is often seconds old. A cluster also loses its leader once.
func drawQuietTokenFiles(r spec.Chooser, p *Plan) {
	*p = healthyPlan(p.Config)
	c := &p.Config
	c.Quiet, c.Faulty = true, 40*time.Second
	for client := range c.Clients {
		a := spec.Actor{Client: client, TTL: r.Between(10*time.Second, 20*time.Second)}
		r.Times(2, 4, func(r spec.Chooser) {
			a.Ops = append(a.Ops, spec.Op{
				Kind: spec.OpLock, Lock: "lock-0", File: "file-0", Wait: -1, Steps: 1, Bytes: 10,
				Think: r.Between(0, 5*time.Second), Hold: r.Between(time.Second, 25*time.Second),
			})
		})
		p.Actors = append(p.Actors, a)
	}
	if c.Members() > 1 {
		p.Faults = []spec.Fault{{At: r.Between(time.Second, c.Faulty), Kind: fault.ServerCrash, Member: spec.TheLeader, Client: -1}}
	}
	changeTokenFiles(r, p)
}
