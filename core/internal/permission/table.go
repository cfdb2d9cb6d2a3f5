package permission

import (
	"slices"
	"strings"

	"dlm/core/internal/container"
)

// Verb is a kind of permission.
type Verb uint8

const (
	None    Verb = iota
	Acquire      // acquire a lock in either mode
	Share        // acquire a lock in shared mode
	Read         // see a lock's holders and waiters, and read a file
	Append       // append to a file, or delete it
	Revoke       // revoke a lock
	Pools        // define, change and remove a pool
	Operate      // change limits, permissions and members, and take backups
	Any          // only in a Need: any permission will do
)

var Verbs = map[string]Verb{
	"acquire": Acquire, "share": Share, "read": Read,
	"append": Append, "revoke": Revoke, "pools": Pools, "operate": Operate,
}

const (
	VerbNames = "acquire, share, read, append, revoke, pools and operate"
)

func (v Verb) String() string {
	return []string{"", "acquire", "share", "read", "append", "revoke", "pools", "operate", "use"}[v]
}

// implies reports whether permission v includes permission w.
func (v Verb) implies(w Verb) bool {
	switch {
	case v == w, w == Any:
		return true
	case w == Share:
		return v == Acquire
	case w == Read:
		return v == Acquire || v == Share || v == Append || v == Pools || v == Operate
	case w == Revoke, w == Pools:
		return v == Operate
	}
	return false
}

// Need is the permission that an operation requires. The zero value requires none.
type Need struct {
	Verb   Verb
	Name   string // of a lock or file
	Prefix bool   // the permission must cover every name that starts with Name
}

// Table is the parsed text of the permissions. Each line is stored once, with the client or
// role that it names, so that parsing and every decision take time and memory linear in the text.
type Table struct {
	everybody subject
	clients   map[string]*principal
	workloads workloadTable
	Restricts bool // there is a rule, so whatever no rule allows is denied
	hasQuotas bool
	Tokens    AccessTokens

	InvalidExpiry string // describes the first invalid expiry date, which is ignored; or ""
}

// IdentityMatters reports whether clients may be treated differently.
func (t *Table) IdentityMatters() bool { return t.Restricts || t.hasQuotas }

// subject holds the rules and the quota of one client, one role, or *.
type subject struct {
	rules []rule // in the order of their lines
	quota Quota
}

// principal is a client, or a prefix of workloads' names (see workload.go), that the text names. Its
// quota includes those of its roles, of wider prefixes and of *.
type principal struct {
	subject
	roles []*subject
	wider *principal // of a workload or prefix: the longest prefix that covers it; may be nil
}

// rule grants one permission on some locks and files.
type rule struct {
	line     int
	verb     Verb
	patterns []string // names, or prefixes that end in *; ignored for operate
}

func (r *rule) allows(n Need) bool {
	if !r.verb.implies(n.Verb) {
		return false
	}
	if r.verb == Operate || n.Verb == Any {
		return true
	}
	return slices.ContainsFunc(r.patterns, func(pattern string) bool {
		if prefix, wildcard := strings.CutSuffix(pattern, "*"); wildcard {
			return strings.HasPrefix(n.Name, prefix)
		}
		return !n.Prefix && n.Name == pattern
	})
}

// principalOf returns the caller's principal, or nil if the text does not name the caller.
func (t *Table) principalOf(caller string) *principal {
	if IsWorkload(caller) {
		return t.workloads.find(ClientName(caller))
	}
	return t.clients[ClientName(caller)]
}

// eachSubject visits the subjects whose rules apply to a caller. Those for * apply neither to an
// unauthenticated client nor to a workload.
func (t *Table) eachSubject(caller string, visit func(*subject)) {
	if ClientName(caller) == "" {
		return
	}
	if !IsWorkload(caller) {
		visit(&t.everybody)
	}
	for p := t.principalOf(caller); p != nil; p = p.wider {
		visit(&p.subject)
		for _, role := range p.roles {
			visit(role)
		}
	}
}

// AllowingLine returns the first line that gives a caller what it needs, or 0 if none does.
func (t *Table) AllowingLine(caller string, n Need) (line int) {
	t.eachSubject(caller, func(s *subject) { line = s.allowingLine(n, line) })
	return line
}

// allowingLine returns the subject's first line that allows n, unless the line found so far is earlier.
func (s *subject) allowingLine(n Need, found int) int {
	for i := range s.rules {
		r := &s.rules[i]
		if found != 0 && r.line > found {
			break
		}
		if r.allows(n) {
			return r.line
		}
	}
	return found
}

// QuotaOf returns the quota of an authenticated client.
func (t *Table) QuotaOf(caller string) *Quota {
	if p := t.principalOf(caller); p != nil {
		return &p.quota
	}
	return &t.everybody.quota
}

// Ranges returns the names for which a caller has a permission. They may overlap.
func (t *Table) Ranges(caller string, v Verb) (ranges []container.NameRange) {
	t.eachSubject(caller, func(s *subject) {
		for _, r := range s.rules {
			if !r.verb.implies(v) {
				continue
			}
			if r.verb == Operate {
				ranges = append(ranges, container.PrefixRange(""))
			}
			for _, pattern := range r.patterns {
				ranges = append(ranges, container.PatternRange(pattern))
			}
		}
	})
	return ranges
}
