package cmdline

import (
	"os"
	"strconv"

	"dlm/cmd/dlm/internal/cli/exit"
)

// EmptyVariable reports whether an environment variable is set, but to nothing.
func EmptyVariable(name string) bool {
	value, set := os.LookupEnv(name)
	return set && value == ""
}

// NumberFromEnv parses an environment variable. It returns 0 if the variable is unset or empty.
func NumberFromEnv(name string) (uint64, error) {
	text := os.Getenv(name)
	if text == "" {
		return 0, nil
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, exit.Usagef("invalid %s %q: must be a number", name, text)
	}
	return n, nil
}
