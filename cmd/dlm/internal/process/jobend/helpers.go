package jobend

import (
	"path"
	"slices"
	"strings"
)

// Some programs leave a helper that idles for minutes, for their next run. Unlike a daemon, it stays in
// their Unix session, where it would keep the lock. The well-known ones therefore count as daemons.

// Helper is the kind of such a process.
type Helper int

// The kinds of Helper.
const (
	NoHelper Helper = iota
	// Idle: it works only for a client, which keeps the lock by itself.
	Idle
	// BuildNode: it may go on with its work if its build is stopped, so it is idle only after a success.
	BuildNode
	// Holder: it is the dlm of another detached hold, or its watchdog. It never works on anything.
	Holder
)

// HolderName is the first argument of a detached dlm and of its watchdog.
const HolderName = "dlm-detached"

// Program is what identifies a helper. Reading the arguments can block, so Args and Relays are called
// only for a few names.
type Program struct {
	Name string          // as ps shows it, which is cut to 15 or 16 bytes
	Args func() []string // never empty
	// Relays reports whether its input is a pipe and its messages are discarded.
	Relays func() bool
}

// Helper returns the kind of helper that a program is.
func (p Program) Helper() Helper {
	switch {
	case p.Name == "git" && slices.Contains(p.Args(), "credential-cache--daemon"):
		return Idle
	case p.Name == "ssh" && slices.Contains(p.Args(), "-W") && p.Relays(): // the proxy of a master
		return Idle
	case p.Name == "exe" && p.Args()[0] == HolderName: // dlm starts itself as /proc/self/exe
		return Holder
	case p.Name == "VBCSCompiler":
		return Idle
	case p.Name == "dotnet":
		return dotnetHelper(p.Args())
	}
	return NoHelper
}

func dotnetHelper(args []string) Helper {
	isCompilerServer := func(arg string) bool { return path.Base(arg) == "VBCSCompiler.dll" }
	// A user's own build may have /nodeReuse too, but only a worker has /nodemode.
	isNodeMode := func(arg string) bool { return strings.HasPrefix(arg, "/nodemode:") }
	switch {
	case slices.ContainsFunc(args, isCompilerServer):
		return Idle
	case slices.ContainsFunc(args, isNodeMode) && slices.Contains(args, "/nodeReuse:true"):
		return BuildNode
	}
	return NoHelper
}

// isIdleHelper reports whether p counts as a daemon, whatever its session.
func (m *Machine) isIdleHelper(p Process) bool {
	succeeded := m.phase != lost && m.leftovers.certain && m.leftovers.cut == Uncut
	return p.PID != m.command && p.Helper != NoHelper && (p.Helper != BuildNode || succeeded)
}
