package stdio

import (
	"runtime"

	"golang.org/x/sys/unix"
)

const getTermios = unix.TCGETS

// blockTTOU blocks SIGTTOU on the calling goroutine's thread, because with `stty tostop` a write
// would stop dlm while its job has the terminal.
func blockTTOU() {
	runtime.LockOSThread()
	var ttou unix.Sigset_t
	ttou.Val[0] = 1 << (unix.SIGTTOU - 1)
	_ = unix.PthreadSigmask(unix.SIG_BLOCK, &ttou, nil)
}
