package acl

import (
	"strconv"
	"strings"
	"time"
)

// A Token is the line of an access token: NAME token HASH [withdrawn [REASON]] [# @expires=DATE].
type Token struct {
	Who, Hash string
	Withdrawn bool
	Expires   time.Time // zero means never
}

func (l Line) token() (t Token, ok bool) {
	if !l.is("token") || len(l.Words) < 3 {
		return t, false
	}
	expires, _ := l.Expiry() // the parser reports an invalid date
	return Token{l.Words[0], strings.ToLower(l.Words[2]), len(l.Words) > 3, expires}, true
}

// hashDigits is how much of a hash names a token, here as in the servers' logs.
const hashDigits = 16

func (t Token) String() string {
	text := "token " + Quote(t.Hash[:min(len(t.Hash), hashDigits)]) + " of " + Quote(t.Who)
	if !t.Expires.IsZero() {
		text += " (expiry " + t.Expires.Format(time.RFC3339) + ")"
	}
	return text
}

// Withdraw marks valid access tokens as withdrawn. The argument which selects them: it is either a
// client's name, or at least the first 8 digits of a hash. why is the reason, and may be empty.
// Withdraw returns the new text and the number of tokens that it has marked.
func Withdraw(text, which, why string) (string, int) {
	var lines []string
	found := 0
	digits := strings.ToLower(which)
	for _, l := range Lines(text) {
		t, ok := l.token()
		if ok && !t.Withdrawn && (t.Who == which || len(digits) >= 8 && strings.HasPrefix(t.Hash, digits)) {
			found++
			mark, comment := " withdrawn", l.Text[l.wordEnd:]
			if why != "" {
				mark += " " + strconv.Quote(why)
			}
			if strings.HasPrefix(comment, "#") { // right after a quote; it would join "withdrawn"
				comment = ""
			}
			l.Text = l.Text[:l.wordEnd] + mark + comment
		}
		lines = append(lines, l.Text)
	}
	return strings.Join(lines, "\n"), found
}

// KeepTokens returns text with the token lines of current in place of its own. Its other lines keep
// their numbers.
func KeepTokens(text, current string) string {
	var b strings.Builder
	for _, l := range Lines(strings.TrimSuffix(text, "\n")) {
		if !l.is("token") {
			b.WriteString(l.Text)
		}
		b.WriteByte('\n')
	}
	kept := strings.TrimRight(b.String(), "\n") + "\n"
	b.Reset()
	for _, l := range Lines(current) {
		if l.is("token") {
			b.WriteString(l.Text + "\n")
		}
	}
	return kept + b.String()
}
