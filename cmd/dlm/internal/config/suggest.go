package config

import (
	"fmt"
	"slices"
	"strings"

	"dlm/internal/lazy"
)

func isClusterKey(k Key) bool { return slices.Contains(clusterKeys, k) }

// word matches a key that is safe to quote.
var word = lazy.Regexp(`^[A-Za-z_-]{1,20}$`)

// synonyms are the keys that users guess or know from other tools.
var synonyms = map[string]Key{
	"address": Server, "addresses": Server, "endpoints": Server, "host": Server, "url": Server,
	"cacert": CA, "ca-file": CA, "ca-cert": CA, "certificate": Cert, "cert-file": Cert, "key-file": CertKey,
	"token": TokenFile, "current": keyDefault, "default-cluster": keyDefault,
}

// unknownKey words the error for a key that is not among the allowed ones.
func unknownKey(key string, allowed []Key) string {
	text := "unknown key"
	if word().MatchString(key) {
		text += fmt.Sprintf(" %q", key)
	}
	meant := closestKey(key)
	switch {
	case slices.Contains(allowed, meant) && meant == TokenFile:
		return text + `; did you mean "token-file"? It names a file that contains the token`
	case slices.Contains(allowed, meant):
		return fmt.Sprintf("%s; did you mean %q?", text, meant)
	case isClusterKey(meant):
		return fmt.Sprintf(`%s; %q belongs under "clusters:" and the name of a cluster`, text, meant)
	case meant != "":
		return fmt.Sprintf("%s; %q belongs at the start of a line", text, meant)
	}
	return fmt.Sprintf("%s; the keys here are %s", text, strings.Trim(fmt.Sprintf("%q", allowed), "[]"))
}

// closestKey returns the key that was probably meant, or "".
func closestKey(key string) Key {
	key = strings.ToLower(strings.ReplaceAll(key, "_", "-"))
	key = strings.TrimPrefix(strings.TrimLeft(key, "-"), "dlm-")
	if k, ok := synonyms[key]; ok {
		return k
	}
	best, least := Key(""), min(3, len(key))
	for _, k := range append([]Key{keyDefault, keyClusters}, clusterKeys...) {
		if d := editDistance(key, string(k)); d < least {
			best, least = k, d
		}
	}
	return best
}

// editDistance is the Levenshtein distance in bytes.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0]++
		for j := range len(b) {
			if a[i] != b[j] {
				diagonal++
			}
			diagonal, row[j+1] = row[j+1], min(diagonal, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
