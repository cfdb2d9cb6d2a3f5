//go:build !unix

package wholefile

import "os"

// Inherit does nothing: a new file gets its permissions from its directory.
func Inherit(*os.File, string) {}
