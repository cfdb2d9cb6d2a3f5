package acl

import (
	"slices"
	"strings"
)

// NarrowerThanEverybody returns the rules that a text adds beside an unchanged [Everybody], although that
// line already allows their clients as much. Rules only add, so these restrict nobody.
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
