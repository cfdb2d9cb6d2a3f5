package core

import (
	"fmt"
	"slices"
	"strings"

	"dlm/internal/acl"
)

// Rights are written as text, one line for each:
//
//	# comment
//	@deploy = ci spiffe://example.org/deployer      a role, and who has it
//	@deploy  acquire,append  deploy/* "a name"      what they may do, to which locks and files
//	alice    operate
//	*        read            public/*               everybody whom the server knows
//	ci       quota           locks=100              how much one client may have, see quota
//	ci       token           HASH                   who has that token is ci, see accessToken
//
// A line of rights only ever allows. What no line allows is denied; but if there is none at all, everybody may do everything.

type verb uint8

const (
	_           verb = iota
	verbAcquire      // a lock, exclusive or shared
	verbShare        // a lock, shared
	verbRead         // who has a lock, and what is in a file
	verbAppend       // to a file, and delete it
	verbRevoke       // take a lock away
	verbOperate      // limits, rights, members, backups
	verbAny          // any of these
)

var verbs = map[string]verb{
	"acquire": verbAcquire, "share": verbShare, "read": verbRead, "append": verbAppend, "revoke": verbRevoke, "operate": verbOperate,
}

const verbNames = "acquire, share, read, append, revoke and operate"

func (v verb) String() string {
	return []string{"", "acquire", "share", "read", "append", "revoke", "operate", "use"}[v]
}

// gives says whether a right to v is one to w too.
func (v verb) gives(w verb) bool {
	switch {
	case v == w, w == verbAny:
		return true
	case w == verbShare:
		return v == verbAcquire
	case w == verbRead:
		return v == verbAcquire || v == verbShare || v == verbAppend || v == verbOperate
	}
	return w == verbRevoke && v == verbOperate
}

// rightsTable is the parsed text. Each line is stored once, with the client or role that it names,
// so that parsing and every decision take time and memory linear in the text.
type permissionTable struct {
	everybody subject
	clients   map[string]*principal
	restricts bool // some line allows something
	quotas    bool // some line is a quota
	tokens    AccessTokens
}

// binds reports whether it matters who a client is.
func (t *permissionTable) identityMatters() bool { return t.restricts || t.quotas }

// subject is what the lines that begin with one name, one role or * say.
type subject struct {
	rules []rule // in the order of the lines
	quota quota
}

// principal is a client that the text names. Its quota includes those of its roles and of *.
type principal struct {
	subject
	roles []*subject
}

type rule struct {
	line  int
	verb  verb
	names []string // operate has none: it is for everything
}

// fits says whether the rule allows what is needed.
func (r *rule) fits(n need) bool {
	if !r.verb.gives(n.verb) {
		return false
	}
	if r.verb == verbOperate || n.verb == verbAny {
		return true
	}
	return slices.ContainsFunc(r.names, func(pattern string) bool {
		prefix, open := strings.CutSuffix(pattern, "*")
		if open {
			return strings.HasPrefix(n.name, prefix)
		}
		return !n.whole && n.name == pattern
	})
}

// decides is the first line that allows what is needed, 0 if none does. A client without a name may
// do nothing.
func (t *permissionTable) decides(who string, n need) (line int) {
	if who == "" {
		return 0
	}
	line = t.everybody.allows(n, 0)
	if p := t.clients[who]; p != nil {
		line = p.allows(n, line)
		for _, role := range p.roles {
			line = role.allows(n, line)
		}
	}
	return line
}

// allows returns the subject's first line that allows n, unless the line found so far is earlier.
func (s *subject) allows(n need, found int) int {
	for i := range s.rules {
		r := &s.rules[i]
		if found != 0 && r.line > found {
			break
		}
		if r.fits(n) {
			return r.line
		}
	}
	return found
}

// quotaOf is the quota of a client.
func (t *permissionTable) quotaOf(who string) *quota {
	if p := t.clients[who]; p != nil {
		return &p.quota
	}
	return &t.everybody.quota
}

// statement is a line of the text that is neither empty nor the definition of a role.
type statement struct {
	line   int
	fields []string
}

// parseRights reads the text. bad says what is wrong with it, and where. It must accept whatever it
// has ever accepted: snapshots and backups store the text, and are parsed again when loaded.
func parseRights(text string) (t permissionTable, bad string) {
	t.clients, t.tokens.byID = map[string]*principal{}, map[string]*accessToken{}
	var (
		statements []statement
		roles      = map[string]*subject{}
		people     []*principal // t.clients in the order of the text
	)
	client := func(who string) *principal {
		p := t.clients[who]
		if p == nil {
			p = &principal{}
			t.clients[who], people = p, append(people, p)
		}
		return p
	}
	type membership struct {
		client *principal
		role   *subject
	}
	known := map[membership]bool{}
	for _, line := range acl.Lines(text) {
		number, f, err := line.Number, line.Words, line.Err
		switch {
		case err != nil:
			return t, fmt.Sprintf("line %d: %v", number, err)
		case len(f) == 0:
			continue
		case len(f) < 2 || f[1] != "=":
			statements = append(statements, statement{number, f})
			continue
		case !strings.HasPrefix(f[0], "@") || len(f[0]) == 1:
			return t, fmt.Sprintf("line %d: a role name must start with @: '@%s = ...'", number, f[0])
		case roles[f[0]] == nil:
			roles[f[0]] = &subject{}
		}
		role := roles[f[0]]
		for _, who := range f[2:] {
			if strings.HasPrefix(who, "@") || who == "*" {
				return t, fmt.Sprintf("line %d: a role can contain only client names, not %s", number, who)
			}
			if m := (membership{client(who), role}); !known[m] {
				known[m], m.client.roles = true, append(m.client.roles, role)
			}
		}
	}
	for _, s := range statements {
		if who := s.fields[0]; strings.HasPrefix(who, "@") && roles[who] == nil {
			return t, fmt.Sprintf("line %d: undefined role %s; define it with '%s = NAME...'", s.line, who, who)
		}
	}
	for _, s := range statements {
		to := roles[s.fields[0]]
		if s.fields[0] == "*" {
			to = &t.everybody
		} else if to == nil {
			to = &client(s.fields[0]).subject
		}
		if bad := t.add(to, s); bad != "" {
			return t, fmt.Sprintf("line %d: %s", s.line, bad)
		}
	}
	for _, p := range people {
		p.quota.also(t.everybody.quota)
		for _, role := range p.roles {
			p.quota.also(role.quota)
		}
	}
	return t, ""
}

// add stores a statement with its subject.
func (t *permissionTable) add(to *subject, s statement) (bad string) {
	switch f := s.fields; {
	case len(f) > 1 && f[1] == "quota":
		q, bad := quotaOf(s.line, f[2:])
		to.quota.also(q)
		t.quotas = true
		return bad
	case len(f) > 1 && f[1] == "token":
		return t.addToken(f)
	}
	rules, bad := rulesOf(s.line, s.fields)
	to.rules, t.restricts = append(to.rules, rules...), true
	return bad
}

func rulesOf(line int, f []string) (rules []rule, bad string) {
	if len(f) == 1 {
		return nil, fmt.Sprintf("missing permission for %s: the permissions are %s", f[0], verbNames)
	}
	for name := range strings.SplitSeq(f[1], ",") {
		v, ok := verbs[name]
		switch {
		case !ok:
			return nil, fmt.Sprintf("unknown permission %q: the permissions are %s, separated by commas without spaces", name, verbNames)
		case v != verbOperate && len(f) == 2:
			return nil, fmt.Sprintf("missing names for '%s %s': list locks or files, or * for all", f[0], name)
		case v == verbOperate && f[1] == name && len(f) > 2:
			return nil, "operate applies to the whole cluster and takes no names"
		}
		if !slices.ContainsFunc(rules, func(r rule) bool { return r.verb == v }) {
			rules = append(rules, rule{line, v, f[2:]})
		}
	}
	return rules, ""
}
