package acl

import "time"

// A Diff lists the differences between two texts of permissions. Its tokens are access tokens. Comments
// and spacing do not count.
type Diff struct {
	Removed, Added []Line // other than tokens

	NewTokens []Token // valid, and not listed before
	Withdrawn []Token // valid before, and withdrawn now
	Dropped   []Token // valid before, and not listed now
	Revived   []Token // withdrawn before, and valid now
	Forgotten []Token // withdrawn before, and not listed now

	// Reordered is set if quotas that both texts have come in another order. The order matters, because
	// a client gets the first quota that covers it.
	Reordered bool
}

// Compare returns the differences between an old text and a new one.
func Compare(before, after string) (d Diff) {
	var quotasBefore, quotasAfter string
	d.Removed, quotasBefore = missing(before, after)
	d.Added, quotasAfter = missing(after, before)
	d.Reordered = quotasBefore != quotasAfter

	was, old := tokens(before)
	is, now := tokens(after)
	for _, t := range old {
		next, listed := is[t.Hash]
		switch {
		case t.Withdrawn && !listed:
			d.Forgotten = append(d.Forgotten, t)
		case t.Withdrawn:
		case !listed || next.Who != t.Who:
			d.Dropped = append(d.Dropped, t)
		case next.Withdrawn:
			d.Withdrawn = append(d.Withdrawn, t)
		}
	}
	for _, t := range now {
		former, listed := was[t.Hash]
		switch {
		case t.Withdrawn:
		case former.Withdrawn:
			d.Revived = append(d.Revived, t)
		case !listed || former.Who != t.Who:
			d.NewTokens = append(d.NewTokens, t)
		}
	}
	return d
}

// A NewDate is a change of a token's expiry.
type NewDate struct {
	Before  Token
	Expires time.Time // zero means never
}

func (d NewDate) String() string {
	if d.Expires.IsZero() {
		return d.Before.String() + " no longer expires"
	}
	return d.Before.String() + " gets the expiry " + d.Expires.Format(time.RFC3339)
}

// CompareDates returns the tokens that are valid in both texts, but expire differently.
func CompareDates(before, after string) (all []NewDate) {
	_, old := tokens(before)
	is, _ := tokens(after)
	for _, t := range old {
		next := is[t.Hash]
		stays := next.Who == t.Who && !t.Withdrawn && !next.Withdrawn
		if stays && !next.Expires.Equal(t.Expires) {
			all = append(all, NewDate{t, next.Expires})
		}
	}
	return all
}

// LostExpiries returns the tokens that expire in the old text, but are valid without an expiry in the
// new one, even under another client's name.
func LostExpiries(before, after string) (all []Token) {
	_, old := tokens(before)
	is, _ := tokens(after)
	for _, t := range old {
		next, listed := is[t.Hash]
		if listed && !next.Withdrawn && next.Expires.IsZero() && !t.Expires.IsZero() {
			all = append(all, t)
		}
	}
	return all
}

// missing returns the lines of text that other lacks, and the quotas that both have.
func missing(text, other string) (lines []Line, quotas string) {
	has := statements(other)
	var common []byte
	for _, l := range Lines(text) {
		switch {
		case len(l.Words) == 0 || l.is("token"):
		case !has[l.String()]:
			lines = append(lines, l)
		case l.is("quota"):
			common = append(common, l.String()+"\n"...)
		}
	}
	return lines, string(common)
}

func tokens(text string) (byHash map[string]Token, all []Token) {
	byHash = map[string]Token{}
	for _, l := range Lines(text) {
		if t, ok := l.token(); ok {
			byHash[t.Hash], all = t, append(all, t)
		}
	}
	return byHash, all
}
