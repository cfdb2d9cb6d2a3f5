package config

import (
	"slices"
	"strings"
)

// Key names a setting. It is both the name of a flag and a key in a file.
type Key string

const (
	Name      Key = "cluster"
	Server    Key = "server"
	CA        Key = "ca"
	Cert      Key = "cert"
	CertKey   Key = "key"
	TokenFile Key = "token-file"
	Audience  Key = "audience"
)

var (
	// CredentialFiles are the settings that name files.
	CredentialFiles = []Key{CA, Cert, CertKey, TokenFile}
	// Credentials are the settings with which a client and its servers authenticate each other.
	Credentials = append(slices.Clip(CredentialFiles), Audience)
	// clusterKeys are the settings that a cluster may have in a file.
	clusterKeys = append([]Key{Server}, Credentials...)
	// Keys are all settings.
	Keys = append([]Key{Name}, clusterKeys...)
)

func isClusterKey(k Key) bool { return slices.Contains(clusterKeys, k) }

// Variable returns the name of the setting's environment variable.
func (k Key) Variable() string {
	return "DLM_" + strings.ToUpper(strings.ReplaceAll(string(k), "-", "_"))
}

// Value is the text of a setting and its source: a flag, a variable, FILE:LINE, or the default.
type Value struct {
	Text, Source string
	InFile       bool // Source is a line that this process has read
}

// Values holds the settings that are given. One that is given but empty is present.
type Values map[Key]Value

func (v Values) has(k Key) bool {
	_, ok := v[k]
	return ok
}

// Authenticates reports whether the settings give the client an identity.
func (v Values) Authenticates() bool {
	return v[Cert].Text != "" || v[TokenFile].Text != "" || v[Audience].Text != ""
}

// addresses splits a comma-separated list.
func addresses(list string) (all []string) {
	for a := range strings.SplitSeq(list, ",") {
		if a = strings.TrimSpace(a); a != "" {
			all = append(all, a)
		}
	}
	return all
}

// lists reports whether the cluster has every address in the list, in the same spelling.
func (v Values) lists(list string) bool {
	own, asked := addresses(v[Server].Text), addresses(list)
	foreign := func(a string) bool { return !slices.Contains(own, a) }
	return len(asked) > 0 && !slices.ContainsFunc(asked, foreign)
}
