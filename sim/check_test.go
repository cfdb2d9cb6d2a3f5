package sim

import (
	"fmt"
	"strings"
)

// failures collects what a checker reports.
type failures struct{ got []string }

func (c *failures) checked(string) {}

func (c *failures) fail(number, format string, args ...any) {
	c.got = append(c.got, number+" "+fmt.Sprintf(format, args...))
}

// first says whether the first complaint is about the number; the world reports no other.
func (c *failures) first(number string) bool {
	return len(c.got) > 0 && strings.HasPrefix(c.got[0], number+" ")
}
