package permission

import (
	"strings"

	"dlm/internal/acl"
)

// Grant is the rule that would give a client what it needs. It prints as the command that adds that rule.
type Grant struct {
	Who  string
	Need Need
}

func (g Grant) String() string {
	verb := g.Need.Verb.String()
	switch {
	case g.Need.Verb == Any:
		return acl.AddCommand(g.Who, "acquire,append", acl.AnyName)
	case g.Need.Verb == Operate:
		return acl.AddCommand(g.Who, verb)
	case strings.Contains(g.Need.Name, "*"): // in a rule, that is a wildcard
		return acl.AddCommand(g.Who, verb, acl.AnyName)
	case g.Need.Prefix:
		return acl.AddCommand(g.Who, verb, g.Need.Name+"*")
	}
	return acl.AddCommand(g.Who, verb, g.Need.Name)
}
