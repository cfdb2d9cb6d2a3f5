//go:build !unix

package pace

import "time"

func processCPUTime() (used time.Duration, ok bool) { return 0, false }
