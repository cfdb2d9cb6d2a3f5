package permission

import (
	"fmt"
	"slices"
	"strings"

	"dlm/internal/acl"
)

// IgnoredQuotas returns the quota settings in text that apply to no client, because earlier lines set
// other values for all clients that they name. Problem.InForce is set for those that are also ignored
// in current, the text in force.
func IgnoredQuotas(text, current string) (all []acl.Problem) {
	before := map[string]bool{}
	for _, q := range ignoredLimits(current) {
		before[q.statement] = true
	}
	for _, q := range ignoredLimits(text) {
		what := fmt.Sprintf("the quota %s can never apply, because line %d comes first and sets %d; "+
			"move this line above it, or remove one of the two", q.setting, q.winner.Line, q.winner.Max)
		all = append(all, acl.Problem{Line: q.line, What: what, InForce: before[q.statement]})
	}
	return all
}

type ignoredLimit struct {
	line      int
	setting   string     // such as locks=1
	statement string     // the subject and the setting
	winner    QuotaLimit // the earlier setting that applies instead
}

// ignoredLimits returns the quota settings that apply to no client, or nothing if the text is invalid.
func ignoredLimits(text string) (all []ignoredLimit) {
	t, problem := Parse(text)
	if problem != "" {
		return nil
	}
	lines := acl.Lines(text)
	roles := acl.Roles(lines)
	for _, l := range lines {
		if len(l.Words) < 2 || l.Words[1] != "quota" {
			continue
		}
		who := l.Words[0]
		clients, isRole := roles[who]
		if !isRole {
			clients = []string{who}
		}
		own, _ := parseQuota(l.Number, l.Words[2:])
		for _, name := range quotaNames {
			limit := own.field(name).Max
			applies := func(client string) bool { return t.quotaOfPattern(client).field(name).Max == limit }
			if limit == 0 || len(clients) == 0 || slices.ContainsFunc(clients, applies) {
				continue
			}
			setting := fmt.Sprintf("%s=%d", name, limit)
			all = append(all, ignoredLimit{l.Number, setting, who + " " + setting, *t.quotaOfPattern(clients[0]).field(name)})
		}
	}
	return all
}

// quotaOfPattern returns the quota for *, or for a client, a workload or a prefix that the text names.
func (t *Table) quotaOfPattern(pattern string) *Quota {
	prefix, isPrefix := strings.CutSuffix(pattern, "*")
	switch {
	case pattern == "*":
		return &t.everybody.quota
	case !acl.IsWorkload(pattern):
		return &t.clients[pattern].quota
	case isPrefix:
		return &t.workloads.prefixes[prefix].quota
	}
	return &t.workloads.exact[pattern].quota
}
