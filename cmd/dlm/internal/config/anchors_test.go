package config

import (
	"maps"
	"strings"
	"testing"
)

func TestAnchorsAndMergeKeys(t *testing.T) {
	want := map[Key]string{Server: "a:1,b:1", CA: "/ca"}
	for _, text := range []string{
		"clusters: {x: &x {server: 'c:1', ca: /ca}, prod: {server: 'a:1,b:1', <<: *x}}",
		"clusters: {base: &x {ca: /ca}, prod: {<<: *x, server: 'a:1,b:1'}}",
		"x-a: &a a:1\n.b: &b ['b:1']\nclusters: {prod: {server: [*a, *b], ca: /ca}}",
		"a: &a {ca: /ca}\nb: &b {<<: *a}\nc: &c {ca: /c, server: 'a:1,b:1'}\nclusters: {prod: {<<: [*b, *c]}}",
		"all: &all {prod: {server: 'a:1,b:1', ca: /ca}}\nclusters: {<<: *all}",
		"default: &name prod\nclusters: {*name : &self {<<: *self, server: 'a:1,b:1', ca: /ca}}",
	} {
		f, err := parseText(text)
		_, listsBase := f.Clusters["base"]
		if got := texts(Settings{Values: f.Clusters["prod"]}); err != nil || listsBase || !maps.Equal(got, want) {
			t.Errorf("%s: got %v (%v), want %v", text, f.Clusters, err, want)
		}
	}
	for text, says := range map[string]string{
		"clusters:\n  prod:\n    <<: base":                 ":3: << takes the alias",
		"clusters:\n  prod:\n    <<: *base":                "unknown anchor",
		"x: &x {sever: 'a:1'}\nclusters: {prod: {<<: *x}}": `:1: unknown key "sever"`,
		"clusters: {prod: {server: &s [*s]}}":              "server takes a single value",
	} {
		if _, err := parseText(text); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: got %v, want %s", text, err, says)
		}
	}
}
