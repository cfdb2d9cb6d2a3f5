//go:build !lint

package fencing

// The linters analyze every dependency, and this one takes them minutes. The tag lets make lint
// check all other files without it.
import _ "modernc.org/sqlite"
