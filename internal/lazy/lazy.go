// Package lazy compiles regular expressions at their first use.
//
// dlm lock starts the program twice, as itself and as its watchdog, and uses almost none of them.
package lazy

import (
	"regexp"
	"sync"
)

// Regexp returns a function that compiles expr once. That function panics if expr is invalid.
func Regexp(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}
