package stdio

import "golang.org/x/sys/unix"

const getTermios = unix.TIOCGETA

// blockTTOU does nothing, because Go offers no signal mask here. If a write stops dlm under
// `stty tostop`, the watchdog still terminates the command in time.
func blockTTOU() {}
