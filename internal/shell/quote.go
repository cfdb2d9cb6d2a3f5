// Package shell writes words for commands that people copy into a POSIX shell.
package shell

import "strings"

// Quote quotes a word, if necessary.
func Quote(word string) string {
	if !strings.ContainsFunc(word, needsQuoting) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

func needsQuoting(r rune) bool {
	switch {
	case '0' <= r && r <= '9', 'A' <= r && r <= 'Z', 'a' <= r && r <= 'z':
		return false
	}
	return !strings.ContainsRune("/._-+:@%,=", r)
}
