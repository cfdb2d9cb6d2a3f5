package enclosing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/hold/slotenv"
	"dlm/cmd/dlm/internal/view/lockview"
)

// envHeld lists the holds of every enclosing `dlm lock`, outermost first. DLM_LOCK and the related
// variables describe only the innermost hold, or one that a script has acquired since.
//
// Spaces separate the entries, and commas their fields: token, session, address, path, entry, server,
// name. Texts are escaped as in a URL query.
const envHeld = "DLM_HELD"

// Hold is the hold of a `dlm lock` that this process runs under.
type Hold struct {
	Lock           string
	Token, Session uint64
	Address, Path  string // of its control socket
	Server         string // the --server of the dlm that owns the hold
	Entry          uint64 // ID of the nested `dlm lock` that this process runs under, or 0; see gate
}

func (a Hold) String() string {
	return fmt.Sprintf("%d,%d,%s,%s,%d,%s,%s", a.Token, a.Session, a.Address, url.QueryEscape(a.Path), a.Entry,
		url.QueryEscape(a.Server), url.QueryEscape(a.Lock))
}

// Holds parses envHeld, and skips malformed entries.
func Holds() (all []Hold) {
	for _, text := range strings.Fields(os.Getenv(envHeld)) {
		f := strings.Split(text, ",")
		if len(f) != 7 {
			continue
		}
		a := Hold{Address: f[2]}
		var errs [6]error
		a.Token, errs[0] = strconv.ParseUint(f[0], 10, 64)
		a.Session, errs[1] = strconv.ParseUint(f[1], 10, 64)
		a.Path, errs[2] = url.QueryUnescape(f[3])
		a.Entry, errs[3] = strconv.ParseUint(f[4], 10, 64)
		a.Server, errs[4] = url.QueryUnescape(f[5])
		a.Lock, errs[5] = url.QueryUnescape(f[6])
		if errs == [6]error{} {
			all = append(all, a)
		}
	}
	return all
}

// Tokens returns the tokens of the holds that this process runs under, including that of a script.
func Tokens() (tokens []uint64) {
	if token, _ := cmdline.NumberFromEnv("DLM_TOKEN"); token != 0 {
		tokens = append(tokens, token)
	}
	for _, a := range Holds() {
		tokens = append(tokens, a.Token)
	}
	return tokens
}

// Find returns the hold that an enclosing `dlm lock` has on the lock in our cluster. A different
// --server may or may not be the same cluster. Find then asks our cluster whether the hold's fencing
// token is current there, because a token is granted only once.
func Find(g *cli.Globals, lock string) (a Hold, ok bool, err error) {
	a, ok, err = enclosingHoldFromEnv(lock)
	if !ok || err != nil || a.Server == g.Server {
		return a, ok, err
	}
	err = g.Call(func(ctx context.Context, c *client.Client) (err error) {
		ok, _, err = c.CheckToken(ctx, lock, a.Token)
		return err
	})
	if g.UsesCluster() {
		a.Server = g.Server // our command inherits credentials that belong to these addresses
	}
	return a, ok, err
}

// enclosingHoldFromEnv looks for an enclosing hold of the lock, in whichever cluster.
func enclosingHoldFromEnv(lock string) (a Hold, ok bool, err error) {
	all := Holds()
	if os.Getenv("DLM_LOCK") == lock {
		address := os.Getenv(EnvControl)
		if address == "" && os.Getenv("DLM_SESSION") != "" {
			return a, false, nil // a script has acquired it since
		}
		if address != "" {
			if i := slices.IndexFunc(all, func(o Hold) bool { return o.Address == address }); i >= 0 {
				a = all[i]
			}
			a.Lock, a.Address = lock, address
			a.Server = cmp.Or(a.Server, os.Getenv("DLM_SERVER"))
			a.Token, err = cmdline.NumberFromEnv("DLM_TOKEN")
			return a, true, err
		}
	}
	for _, a := range slices.Backward(all) {
		if a.Lock == lock {
			return a, true, nil
		}
	}
	return a, false, nil
}

// Environment returns the variables for a command that runs under a. others are the holds that were
// acquired atomically with a.
func (a Hold) Environment(slots []uint64, named []client.Slot, others ...Hold) []string {
	all := slices.DeleteFunc(Holds(), func(o Hold) bool { return o.Address == a.Address })
	var held strings.Builder
	for _, o := range slices.Concat(all, others, []Hold{a}) {
		held.WriteString(o.String() + " ")
	}
	env := Environ(
		"DLM_LOCK="+a.Lock,
		fmt.Sprintf("DLM_TOKEN=%d", a.Token),
		fmt.Sprintf("DLM_SESSION=%d", a.Session),
		"DLM_SERVER="+a.Server,
		EnvControl+"="+a.Address,
		envHeld+"="+strings.TrimSpace(held.String()),
		EnvSlots+"="+lockview.JoinSlots(slots),
	)
	if script := ScriptSession(); script != 0 && os.Getenv(EnvControl) == "" {
		env = slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, envScript+"=") })
		env = append(env, fmt.Sprintf("%s=%d", envScript, script))
	}
	env = slotenv.Replace(env, named)
	return slices.DeleteFunc(env, func(v string) bool { return v == EnvSlots+"=" })
}

// Environ returns our environment with the given variables set. It removes their old values, because
// programs disagree on whether the first or the last duplicate counts.
func Environ(set ...string) []string {
	env := slices.DeleteFunc(os.Environ(), func(old string) bool {
		name, _, _ := strings.Cut(old, "=")
		return slices.ContainsFunc(set, func(v string) bool { return strings.HasPrefix(v, name+"=") })
	})
	return append(env, set...)
}

// HoldsAny reports whether an enclosing `dlm lock` holds any of the locks.
func HoldsAny(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		_, ok, err := enclosingHoldFromEnv(name)
		return ok || errors.Is(err, ErrGone)
	})
}

// EnvSlots lists the slots of the hold in DLM_LOCK. It is not set if that hold has none.
const EnvSlots = "DLM_SLOTS"

// OwnsSession reports whether a session belongs to an enclosing `dlm lock`.
func OwnsSession(session uint64) bool {
	own, _ := cmdline.NumberFromEnv("DLM_SESSION")
	isOwn := func(a Hold) bool { return a.Session == session }
	return session != 0 && (session == own && os.Getenv(EnvControl) != "" || slices.ContainsFunc(Holds(), isOwn))
}

// envScript keeps the DLM_SESSION of the calling script, because `dlm lock` sets DLM_SESSION to its own
// session.
const envScript = "DLM_SCRIPT_SESSION"

// ScriptSession returns the session of the innermost script with `dlm acquire` that this process runs
// under, or 0.
func ScriptSession() uint64 {
	session, _ := cmdline.NumberFromEnv("DLM_SESSION")
	if OwnsSession(session) {
		session, _ = cmdline.NumberFromEnv(envScript)
	}
	return session
}

// RefuseSession returns an error for the session of an enclosing `dlm lock`. Attaching to it
// would fence that dlm.
func RefuseSession(session uint64) error {
	if OwnsSession(session) {
		return exit.Usagef(
			"session %d belongs to the enclosing 'dlm lock'; attaching to it would terminate the command",
			session)
	}
	return nil
}
