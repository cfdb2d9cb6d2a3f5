package check

import (
	"fmt"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
)

// complaints is a fake reporter that collects violations.
type complaints struct{ got []string }

func (c *complaints) Checked(string) {}
func (c *complaints) Fail(number, format string, args ...any) {
	c.got = append(c.got, number+" "+fmt.Sprintf(format, args...))
}

// first reports whether the first violation is of this guarantee. A run reports only its first.
func (c *complaints) first(number string) bool {
	return len(c.got) > 0 && strings.HasPrefix(c.got[0], number+" ")
}

// openRequest returns a request that opens a session, with a key derived from id.
func openRequest(id uint64) *dlmv1.Request {
	key := make([]byte, 16)
	key[0] = byte(id)
	return &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: key, TtlNanos: 1000}}}
}
