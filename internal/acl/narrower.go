package acl

import (
	"slices"
	"strings"
)

// NarrowerThanEverybody returns the rules that the new text adds while it keeps the rule [Everybody],
// which already allows their clients as much. Their author probably meant to restrict those clients,
// but a rule can only add permissions.
func NarrowerThanEverybody(before, after string) (narrower []Line) {
	if !AllowsEverybody(before) || !AllowsEverybody(after) {
		return nil
	}
	roles := Roles(Lines(after))
	coveredByStar := func(client string) bool { return !IsWorkload(client) }
	added, _ := missing(after, before)
	for _, l := range added {
		if !l.isPermission() || len(l.Words) < 2 || slices.Contains(strings.Split(l.Words[1], ","), "operate") {
			continue
		}
		clients, isRole := roles[l.Words[0]]
		if !isRole {
			clients = l.Words[:1]
		}
		if slices.ContainsFunc(clients, coveredByStar) {
			narrower = append(narrower, l)
		}
	}
	return narrower
}
