//go:build !linux

package wholefile

import "errors"

func renameNew(string, string) error { return errors.ErrUnsupported }
