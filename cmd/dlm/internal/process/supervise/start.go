//go:build linux || darwin

package supervise

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"

	"dlm/cmd/dlm/internal/cli/exit"
)

// LookPath finds a command as a shell does. Its error is a [*exit.Error].
func LookPath(name string) (string, error) {
	path, err := exec.LookPath(name)
	switch {
	case err == nil, errors.Is(err, exec.ErrDot):
		return path, nil
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, fs.ErrNotExist):
		return "", &exit.Error{Code: ExitNotFound, Err: err}
	}
	return "", &exit.Error{Code: ExitCannotRun, Err: err}
}

// Exec replaces this process with the command, and returns only on failure. The command and its
// children inherit conn, at a descriptor above those that scripts use.
func Exec(conn net.Conn, path string, argv, env []string) error {
	f, err := conn.(*net.UnixConn).File()
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err = unix.FcntlInt(f.Fd(), unix.F_DUPFD, 200); err != nil {
		return err
	}
	err = likeAShell(path, argv, func(path string, argv []string) error { return unix.Exec(path, argv, env) })
	return &exit.Error{Code: ExitCannotRun, Err: fmt.Errorf("%s: %w", path, err)}
}

// SocketID returns the inode by which [Nested.Enter] finds the processes that inherit conn, or 0.
func SocketID(conn net.Conn) uint64 {
	var info unix.Stat_t
	if raw, err := conn.(*net.UnixConn).SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.Fstat(int(fd), &info) })
	}
	return info.Ino
}

// start starts the command in a process group. The caller has to reap it.
func start(c Command, group int) (pid int, failure *exit.Error) {
	err := likeAShell(c.Path, c.Args, func(path string, argv []string) error {
		p, err := os.StartProcess(path, argv, &os.ProcAttr{
			Env:   c.Env,
			Files: []*os.File{os.Stdin, os.Stdout, os.Stderr},
			Sys:   &syscall.SysProcAttr{Setpgid: true, Pgid: group},
		})
		if err == nil {
			pid = p.Pid
			_ = p.Release() // waitChild reaps it, because it must see stops too
		}
		return err
	})
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return 0, &exit.Error{Code: ExitNotFound, Err: err}
	case err != nil:
		return 0, &exit.Error{Code: ExitCannotRun, Err: err}
	}
	return pid, nil
}

// likeAShell calls run, and again with /bin/sh if the file is a script without a "#!" line.
func likeAShell(path string, argv []string, run func(path string, argv []string) error) error {
	err := run(path, argv)
	if errors.Is(err, unix.ENOEXEC) && isText(path) {
		return run("/bin/sh", append([]string{"sh", "--", path}, argv[1:]...))
	}
	return err
}

// isText tells a script from a program for another system. A script may carry binary data further down.
func isText(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, 256))
	firstLine, _, _ := bytes.Cut(head, []byte("\n"))
	return !bytes.Contains(firstLine, []byte{0})
}

// waitChild reports every stop and the end of the child.
func waitChild(pid int, changes chan<- syscall.WaitStatus) {
	for {
		var ws syscall.WaitStatus
		_, err := syscall.Wait4(pid, &ws, syscall.WUNTRACED, nil)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if err != nil {
			ws = exitFailed << 8 // unreachable: it is our child
		}
		changes <- ws
		if err != nil || !ws.Stopped() {
			return
		}
	}
}
