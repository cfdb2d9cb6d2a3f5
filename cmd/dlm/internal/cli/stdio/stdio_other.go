//go:build !linux && !darwin

package stdio

import (
	"io"
	"os"
)

func openStderr() io.Writer { return os.Stderr }

func IsTerminal(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

func TerminalWidth(*os.File) int { return 80 }
