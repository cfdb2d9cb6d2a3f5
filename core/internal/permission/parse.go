package permission

import (
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"dlm/internal/acl"
)

// version7 is the batch version that adds workloads (see workload.go), expiry dates of access tokens
// and the pools permission; see core/version.go.
const version7 = 7

// Parse parses the text, or describes its first problem. It must accept whatever it has
// ever accepted: snapshots and backups store the text, and it is parsed again when they are loaded.
func Parse(text string) (t Table, problem string) {
	return ParseIn(math.MaxUint64, text)
}

// ParseIn parses the text like Parse, but accepts only the syntax that the given batch version has.
func ParseIn(version uint64, text string) (t Table, problem string) {
	t.clients, t.Tokens.byID = map[string]*principal{}, map[string]*AccessToken{}
	t.workloads = workloadTable{exact: map[string]*principal{}, prefixes: map[string]*principal{}}
	p := permissionParser{version: version, table: &t, roles: map[string]*subject{}, memberships: map[membership]bool{}}
	if line, problem := p.parse(text); problem != "" {
		return t, fmt.Sprintf("line %d: %s", line, problem)
	}
	for _, client := range p.clients {
		client.quota.merge(t.everybody.quota)
		for _, role := range client.roles {
			client.quota.merge(role.quota)
		}
	}
	p.linkWorkloads()
	return t, ""
}

// linkWorkloads gives each workload and prefix the rules and quotas of the prefixes that cover it.
func (p *permissionParser) linkWorkloads() {
	for _, pattern := range p.workloads {
		p.client(pattern).wider = p.table.workloads.wider(pattern)
	}
	for _, pattern := range p.workloads {
		client := p.client(pattern)
		for wider := client.wider; wider != nil; wider = wider.wider {
			client.quota.merge(wider.quota)
		}
	}
}

// permissionParser fills a table. Its methods return the problem that they found, if any.
type permissionParser struct {
	version     uint64
	table       *Table
	clients     []*principal // table.clients and table.workloads, in the order of the text
	workloads   []string     // the workloads' names and prefixes, in the order of the text
	roles       map[string]*subject
	memberships map[membership]bool
}

type membership struct {
	client *principal
	role   *subject
}

// parse reads the roles first, because a statement may use a role that is defined further down.
func (p *permissionParser) parse(text string) (line int, problem string) {
	var statements []acl.Line
	lines := acl.Lines(text)
	for _, l := range lines {
		if len(l.Words) > 1 && l.Words[1] == "=" {
			p.roles[l.Words[0]] = &subject{}
		}
	}
	for _, l := range lines {
		switch {
		case l.Err != nil:
			return l.Number, l.Err.Error()
		case len(l.Words) == 0: // blank, or a comment
		case len(l.Words) > 1 && l.Words[1] == "=":
			if problem := p.addRole(l.Words[0], l.Words[2:]); problem != "" {
				return l.Number, problem
			}
		default:
			statements = append(statements, l)
		}
	}
	for _, l := range statements {
		if who := l.Words[0]; p.namesWorkload(who) {
			if problem := p.checkWorkload(who); problem != "" {
				return l.Number, problem
			}
		} else if isRole(who) && p.roles[who] == nil {
			return l.Number, fmt.Sprintf("undefined role %s; define it with '%s = NAME...'", who, who)
		}
	}
	for _, l := range statements {
		if problem := p.addStatement(l); problem != "" {
			return l.Number, problem
		}
	}
	return 0, ""
}

func isRole(name string) bool { return strings.HasPrefix(name, "@") }

// namesWorkload reports whether a name is that of a workload. It is false for a defined role, even one
// whose name looks like a workload's, because a stored text must keep its meaning.
func (p *permissionParser) namesWorkload(name string) bool {
	return acl.IsWorkload(name) && p.roles[name] == nil
}

func (p *permissionParser) checkWorkload(pattern string) (problem string) {
	if p.version < version7 {
		return "this entry's version has no @oidc names"
	}
	if err := acl.CheckWorkloadPattern(pattern); err != nil {
		return fmt.Sprintf("invalid workload %q: %v", pattern, err)
	}
	return ""
}

// addRole adds clients to a role. Several lines may define the same role.
func (p *permissionParser) addRole(name string, clients []string) (problem string) {
	if !isRole(name) || name == "@" {
		return fmt.Sprintf("a role name must start with @: '@%s = ...'", name)
	}
	for _, who := range clients {
		if p.namesWorkload(who) {
			if problem := p.checkWorkload(who); problem != "" {
				return problem
			}
		} else if isRole(who) || who == "*" {
			return fmt.Sprintf("a role can contain only client names, not %s", who)
		}
		m := membership{p.client(who), p.roles[name]}
		if !p.memberships[m] {
			p.memberships[m] = true
			m.client.roles = append(m.client.roles, m.role)
		}
	}
	return ""
}

// client returns the principal with this name, and creates it if necessary.
func (p *permissionParser) client(name string) *principal {
	table, key := p.table.clients, name
	if acl.IsWorkload(name) {
		table = p.table.workloads.exact
		if prefix, isPrefix := strings.CutSuffix(name, "*"); isPrefix {
			table, key = p.table.workloads.prefixes, prefix
		}
	}
	if table[key] == nil {
		table[key] = &principal{}
		p.clients = append(p.clients, table[key])
		if acl.IsWorkload(name) {
			p.workloads = append(p.workloads, name)
		}
	}
	return table[key]
}

func (p *permissionParser) subject(name string) *subject {
	switch {
	case name == "*":
		return &p.table.everybody
	case p.roles[name] != nil:
		return p.roles[name]
	}
	return &p.client(name).subject
}

// addStatement adds a rule, a quota or a token.
func (p *permissionParser) addStatement(l acl.Line) (problem string) {
	line, words := l.Number, l.Words
	who := words[0]
	if len(words) == 1 {
		return fmt.Sprintf("missing permission for %s: the permissions are %s", who, VerbNames)
	}
	to, args := p.subject(who), words[2:]
	switch words[1] {
	case "quota":
		q, problem := parseQuota(line, args)
		to.quota.merge(q)
		p.table.hasQuotas = true
		return problem
	case "token":
		return p.addToken(who, args, p.expiryOf(l))
	}
	rules, problem := p.parseRules(line, who, words[1], args)
	to.rules = append(to.rules, rules...)
	p.table.Restricts = true
	return problem
}

// parseRules returns a rule for each permission in a comma-separated list.
func (p *permissionParser) parseRules(line int, who, verbList string, patterns []string) (rules []rule, problem string) {
	if verbList == "operate" && len(patterns) > 0 {
		return nil, "operate applies to the whole cluster and takes no names"
	}
	for name := range strings.SplitSeq(verbList, ",") {
		v, known := Verbs[name]
		if !known || v == Pools && p.version < version7 {
			return nil, fmt.Sprintf("unknown permission %q: the permissions are %s, separated by commas without spaces",
				name, VerbNames)
		}
		if v != Operate && len(patterns) == 0 {
			return nil, fmt.Sprintf("missing names for '%s %s': list locks or files, or * for all", who, name)
		}
		if !slices.ContainsFunc(rules, func(r rule) bool { return r.verb == v }) {
			rules = append(rules, rule{line, v, patterns})
		}
	}
	return rules, ""
}

// parseQuota parses the words after "quota".
func parseQuota(line int, settings []string) (q Quota, problem string) {
	const syntax = "sessions=N, locks=N, waiters=N or requests=N, separated by spaces, with N above 0"
	if len(settings) == 0 {
		return q, "empty quota: expected " + syntax
	}
	for _, setting := range settings {
		name, number, _ := strings.Cut(setting, "=")
		n, err := strconv.ParseUint(number, 10, 64)
		limit := q.field(name)
		switch {
		case limit == nil || err != nil || n == 0 || n > math.MaxInt32:
			return q, fmt.Sprintf("invalid quota %q: expected %s", setting, syntax)
		case limit.Max != 0:
			return q, fmt.Sprintf("the quota sets %s twice", name)
		}
		*limit = QuotaLimit{n, line}
	}
	return q, ""
}

// addToken parses the words after "token".
func (p *permissionParser) addToken(who string, args []string, expires uint64) (problem string) {
	const syntax = "the syntax is 'NAME token HASH [withdrawn [REASON]]', " +
		"and 'dlm rights token NAME' writes such a line"
	if p.namesWorkload(who) {
		return fmt.Sprintf("%s signs in with its issuer's JWTs, and cannot have an access token", who)
	}
	if who == "*" || isRole(who) {
		return fmt.Sprintf("a token must belong to a single client, not to %s: %s", who, syntax)
	}
	a := &AccessToken{Who: who, expires: expires}
	switch {
	case len(args) == 1:
	case len(args) == 2 && args[1] == "withdrawn":
		a.Withdrawn = true
	case len(args) == 3 && args[1] == "withdrawn":
		a.Withdrawn, a.Why = true, args[2]
	default:
		return "invalid token line: " + syntax
	}
	hash, err := hex.DecodeString(args[0])
	if err != nil || len(hash) != len(a.hash) {
		return fmt.Sprintf("invalid token hash %q: expected %d hexadecimal digits; %s", args[0], 2*len(a.hash), syntax)
	}
	copy(a.hash[:], hash)
	a.ID = tokenID(a.hash)
	tokens := &p.table.Tokens
	if tokens.byID[a.ID] != nil {
		return fmt.Sprintf("the token %s is listed twice", a.ID)
	}
	tokens.byID[a.ID] = a
	tokens.order = append(tokens.order, a)
	return ""
}

// expiryOf returns the expiry date in the comment of a token line, or 0. It cannot fail, because a
// stored text may have any comment. Core rejects an invalid date only in a new text.
func (p *permissionParser) expiryOf(l acl.Line) uint64 {
	expires, err := l.Expiry()
	if err != nil && p.table.InvalidExpiry == "" {
		p.table.InvalidExpiry = fmt.Sprintf("line %d: %v", l.Number, err)
	}
	if expires.IsZero() {
		return 0
	}
	return uint64(expires.Unix())
}
