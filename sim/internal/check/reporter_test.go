package check

import (
	"fmt"
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// complaints is a fake reporter that collects violations.
type complaints struct {
	t   *testing.T
	got []string
}

func (c *complaints) Checked(string) {}

// Fail also tells test/mutants that the test has triggered a failure, unless another one hides it.
func (c *complaints) Fail(number, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if len(c.got) == 0 {
		c.t.Attr("failure", text)
	}
	c.got = append(c.got, number+" "+text)
}

// requireFirst requires that the first violation contains a text.
func (c *complaints) requireFirst(text string) {
	c.t.Helper()
	if len(c.got) == 0 || !strings.Contains(c.got[0], text) {
		c.t.Errorf("complains %q, want %q first", c.got, text)
	}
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
