package acl

import (
	"slices"
	"testing"
)

func TestTooBroad(t *testing.T) {
	for text, want := range map[string][]int{
		"@oidc:ci:* acquire x":                           {1},
		"bob operate\n@oidc:ci:repo:* operate":           {2},
		`"@oidc:ci:project_path:*" read *`:               {1},
		"@ci acquire x\n@ci = bob @oidc:ci:repo:*":       {2},
		"@ci = @oidc:ci:*\n@ci quota locks=1":            nil,
		"@oidc:ci:* quota locks=1":                       nil,
		"@oidc:ci:repo:acme/* acquire *":                 nil,
		"@oidc:k8s:system:serviceaccount:* acquire *":    nil,
		"* acquire @oidc:ci:*\n# @oidc:ci:* acquire *\n": nil,
	} {
		var lines []int
		for _, p := range TooBroad(text) {
			lines = append(lines, p.Line)
		}
		if !slices.Equal(lines, want) {
			t.Errorf("%q: lines %v, want %v", text, lines, want)
		}
	}
}
