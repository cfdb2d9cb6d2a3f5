package main

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"dlm/client"
)

// envHeld lists the holds of all `dlm lock` that a process runs under, outermost first; DLM_LOCK and its like speak of the innermost
// only, or of what a script has acquired since. Entries are separated by spaces, their fields by commas: token, session, address, path,
// entry, server, name; the texts are escaped as in a URL's query.
const envHeld = "DLM_HELD"

// above is the hold of a `dlm lock` that this process runs under.
type above struct {
	lock           string
	token, session uint64
	address, path  string // of its control socket
	server         string // as it was named to that dlm
	entry          uint64 // under which this process shares the hold, 0 = it is the command's own
}

func (a above) String() string {
	return fmt.Sprintf("%d,%d,%s,%s,%d,%s,%s", a.token, a.session, a.address, url.QueryEscape(a.path), a.entry, url.QueryEscape(a.server), url.QueryEscape(a.lock))
}

// allAbove leaves out what it cannot read.
func allAbove() (all []above) {
	for _, text := range strings.Fields(os.Getenv(envHeld)) {
		f := strings.Split(text, ",")
		if len(f) != 7 {
			continue
		}
		a := above{address: f[2]}
		var errs [6]error
		a.token, errs[0] = strconv.ParseUint(f[0], 10, 64)
		a.session, errs[1] = strconv.ParseUint(f[1], 10, 64)
		a.path, errs[2] = url.QueryUnescape(f[3])
		a.entry, errs[3] = strconv.ParseUint(f[4], 10, 64)
		a.server, errs[4] = url.QueryUnescape(f[5])
		a.lock, errs[5] = url.QueryUnescape(f[6])
		if errs == [6]error{} {
			all = append(all, a)
		}
	}
	return all
}

// findAbove finds the hold of a lock that is there already because this process runs under `dlm lock`. On another server a lock of that
// name is another one; a server may have several addresses, but a token is granted once.
func (g *globals) findAbove(lock string) (a above, ok bool, err error) {
	a, ok, err = findAbove(lock)
	if !ok || err != nil || a.server == g.server {
		return a, ok, err
	}
	err = g.with(func(ctx context.Context, c *client.Client) (err error) {
		ok, _, err = c.CheckToken(ctx, lock, a.token)
		return err
	})
	return a, ok, err
}

func findAbove(lock string) (a above, ok bool, err error) {
	all := allAbove()
	if os.Getenv("DLM_LOCK") == lock {
		address := os.Getenv(envControl)
		if address == "" && os.Getenv("DLM_SESSION") != "" {
			return a, false, nil // a script has acquired it since
		}
		if address != "" {
			if i := slices.IndexFunc(all, func(o above) bool { return o.address == address }); i >= 0 {
				a = all[i]
			}
			a.lock, a.address = lock, address
			a.server = cmp.Or(a.server, os.Getenv("DLM_SERVER"))
			a.token, err = numberFromEnv("DLM_TOKEN")
			return a, true, err
		}
	}
	for _, a := range slices.Backward(all) {
		if a.lock == lock {
			return a, true, nil
		}
	}
	return a, false, nil
}

// environment is what a process under a hold gets, and perhaps under others that were acquired together with it.
func (a above) environment(slots []uint64, others ...above) []string {
	all := slices.DeleteFunc(allAbove(), func(o above) bool { return o.address == a.address })
	var held strings.Builder
	for _, o := range slices.Concat(all, others, []above{a}) {
		held.WriteString(o.String() + " ")
	}
	env := environ(
		"DLM_LOCK="+a.lock,
		fmt.Sprintf("DLM_TOKEN=%d", a.token),
		fmt.Sprintf("DLM_SESSION=%d", a.session),
		"DLM_SERVER="+a.server,
		envControl+"="+a.address,
		envHeld+"="+strings.TrimSpace(held.String()),
		envSlots+"="+joinSlots(slots),
	)
	return slices.DeleteFunc(env, func(v string) bool { return v == envSlots+"=" })
}

// environ is our environment with these variables in place of those that it may have: of two that have one name, some programs
// read the first and some the last.
func environ(set ...string) []string {
	env := slices.DeleteFunc(os.Environ(), func(old string) bool {
		name, _, _ := strings.Cut(old, "=")
		return slices.ContainsFunc(set, func(v string) bool { return strings.HasPrefix(v, name+"=") })
	})
	return append(env, set...)
}
