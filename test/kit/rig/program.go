package rig

import (
	"os"
	"syscall"
)

// WriteProgram writes an executable file. No parallel test forks meanwhile: its child would keep the
// file open for writing until its exec, and running the program would fail with "text file busy".
func WriteProgram(path string, content []byte) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, content, 0o755)
}
