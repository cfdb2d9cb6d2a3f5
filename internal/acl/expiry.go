package acl

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// ExpiryMark precedes an access token's expiry date in the comment of its line. The date is in a
// comment because released clients would not preserve it anywhere else: they refuse a longer hash, read
// an extra word as "withdrawn", and drop an extra line.
const ExpiryMark = "@expires="

// Expiry returns the date of a token line, or zero if it has none.
func (l Line) Expiry() (time.Time, error) {
	_, rest, found := strings.Cut(l.Text[l.wordEnd:], ExpiryMark)
	if !found {
		return time.Time{}, nil
	}
	if strings.Contains(rest, ExpiryMark) {
		return time.Time{}, errors.New("the token has two expiry dates")
	}
	date := rest[:strings.IndexAny(rest+" ", spaces)]
	for _, layout := range []string{time.RFC3339, time.DateOnly} {
		if expires, err := time.ParseInLocation(layout, date, time.UTC); err == nil && expires.Unix() > 0 {
			return expires.UTC(), nil
		}
	}
	return time.Time{}, fmt.Errorf("invalid expiry %q: expected a date such as 2030-01-31 or 2030-01-31T12:00:00Z", date)
}

// FormatDate formats Unix seconds as Line.Expiry reads them.
func FormatDate(seconds uint64) string {
	return time.Unix(int64(seconds), 0).UTC().Format(time.RFC3339)
}
