package core

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
	"dlm/core/internal/reject"
	"dlm/internal/acl"
	"dlm/internal/jwttext"
)

// This file validates and applies SetRights, which replaces the permissions.

const (
	// maxPermissionsBytes limits the text of the permissions.
	maxPermissionsBytes = 256 << 10
	// withdrawnBytes is what the word "withdrawn" adds to a token's line. It does not count towards
	// maxPermissionsBytes, so that a token can always be withdrawn.
	withdrawnBytes = len(" withdrawn")
)

func permissionsTooLong(text string) reject.Rejection {
	return reject.Invalid("the permissions have %d bytes, at most %d are allowed", len(text), maxPermissionsBytes)
}

// checkSetRights runs before authorization, so it leaves the expensive parsing to setRights.
func (c *Core) checkSetRights(m *dlmv1.SetRights) reject.Rejection {
	if !m.GetRights().Understood() {
		return reject.Unsupported("the permissions have a field that this version does not know")
	}
	text := m.GetRights().GetText()
	if c.before(lateParsing) {
		return c.parseEarly(text)
	}
	return checkRightsText(text, 2*maxPermissionsBytes) // leaves room for withdrawnBytes; the exact check needs parsing
}

func checkRightsText(text string, limit int) reject.Rejection {
	if len(text) > limit {
		return permissionsTooLong(text)
	}
	if problem := dlmv1.FirstBad("rights", text); problem != "" {
		return reject.Invalid("%s", problem)
	}
	return reject.Rejection{}
}

// CheckRights returns the error with which a cluster would reject a text of permissions as invalid.
func CheckRights(text string) error {
	if _, f := parseNewPermissions(NewestVersion, text); f.Reason != dlmv1.Reason_REASON_OK {
		return errors.New(f.Detail.String())
	}
	return nil
}

// FirstPermissions returns the permissions of a new cluster. They name only the caller, which may
// operate, lock and append.
func FirstPermissions(caller string) (string, error) {
	name := permission.ClientName(caller)
	if name != caller || name == "" {
		return "", errors.New("whoever bootstraps a cluster becomes its operator, and needs a certificate for that")
	}
	text := acl.FirstRules(name)
	if name == "*" || strings.HasPrefix(name, "@") || CheckRights(text) != nil {
		return "", fmt.Errorf("the permissions cannot name %q as the operator: bootstrap with another certificate", name)
	}
	return text, nil
}

// WithoutRules returns those clients to which a valid text of permissions gives no permission at all.
func WithoutRules(text string, clients []string) []string {
	return lacking(text, permission.Any, clients)
}

// WithoutLocks returns those clients that could acquire no lock under the given permissions. The text
// must be valid and contain at least one rule.
func WithoutLocks(text string, clients []string) []string {
	return lacking(text, permission.Share, clients)
}

// lacking returns those clients to which the text does not give the permission v for any lock or file.
func lacking(text string, v permission.Verb, clients []string) []string {
	table, _ := permission.Parse(text)
	return slices.DeleteFunc(slices.Clone(clients), func(who string) bool {
		if acl.IsWorkload(who) {
			who = anyTokenOf(who)
		}
		return len(table.Ranges(who, v)) > 0
	})
}

// IgnoredQuotas returns the quotas in text that can never apply, because earlier lines override them.
// current is the text in force, which text is to replace.
func IgnoredQuotas(text, current string) []acl.Problem {
	return permission.IgnoredQuotas(text, current)
}

// parseNewPermissions parses permissions in the syntax of a batch version, and checks their size and
// the expiry dates of their access tokens.
func parseNewPermissions(version uint64, text string) (permission.Table, reject.Rejection) {
	table, problem := permission.ParseIn(version, text)
	if problem == "" && version >= expiringTokens {
		problem = table.InvalidExpiry
	}
	if problem != "" {
		return table, reject.Invalid("%s", jwttext.Redact(problem))
	}
	size := len(text)
	for _, a := range table.TokenLines() {
		if a.Withdrawn {
			size -= withdrawnBytes
		}
	}
	if size > maxPermissionsBytes {
		return table, permissionsTooLong(text)
	}
	return table, reject.Rejection{}
}

// setRights replaces the permissions, if the request names the version that is in force.
func (c *Core) setRights(s *session, seq uint64, op *dlmv1.SetRights) *dlmv1.Answer {
	replaces, text := op.GetRights().GetVersion(), op.GetRights().GetText()
	table, f := parseNewPermissions(c.version, text)
	if f.Reason != dlmv1.Reason_REASON_OK {
		return c.reject(s, seq, f)
	}
	if f := c.checkLockout(&table); f.Reason != dlmv1.Reason_REASON_OK {
		return c.reject(s, seq, f)
	}
	if current := c.Rights().GetVersion(); replaces != current {
		return c.reject(s, seq, reject.New(dlmv1.Reason_REASON_NOT_FOUND,
			"the permissions were changed concurrently: expected version %d, but the current version is %d",
			replaces, current))
	}
	before := c.currentPermissions()
	c.permissions = &permissions{version: replaces + 1, text: text, table: table}
	c.event(Event{Kind: EventRights, Session: s.id, By: s.id, Why: fmt.Sprintf("version %d", c.permissions.version)})
	c.tokenEvents(s, before, c.currentPermissions())
	c.rejectUnauthorizedWaiters()
	return c.reply(s, seq, dlmv1.Reason_REASON_OK)
}

// CheckLockout returns the error with which a cluster would refuse to replace the permissions current
// by next, because that could lock out all operators. Both texts must be valid. who is the name of the
// client that makes the change, and token is its access token, or "".
func CheckLockout(current, next, who, token string) error {
	before, _ := permission.Parse(current)
	after, _ := permission.Parse(next)
	c := &Core{version: NewestVersion, permissions: &permissions{table: before}}
	c.caller = who
	if acl.IsWorkload(who) {
		c.caller = anyTokenOf(who)
	} else if token != "" {
		c.caller += permission.CallerSeparator + TokenHash(token)[:permission.TokenIDDigits]
	}
	if f := c.checkLockout(&after); f.Reason != dlmv1.Reason_REASON_OK {
		return errors.New(f.Detail.String())
	}
	return nil
}

// checkLockout rejects permissions under which the caller could no longer operate. So at least one
// operator always remains.
func (c *Core) checkLockout(next *permission.Table) reject.Rejection {
	who := permission.ClientName(c.caller)
	expiry := next.TokenExpiry(permission.TokenIDOf(c.caller))
	backdated := c.has(expiringTokens) && c.date() != 0 && permission.HasPassed(expiry, c.date())
	switch {
	case whyInvalid(next, c.caller) != reject.NoMessage, backdated:
		return reject.Denied("this change would invalidate the token that you use as %q, and could lock out all operators; "+
			"make it with a certificate or another token", who)
	case next.AllowingLine(c.caller, permission.Need{Verb: permission.Operate}) > 0:
		return reject.Rejection{}
	case !next.Restricts && !c.Restricted():
		return reject.Rejection{} // every client may operate, before and after
	case who == "" && c.has(tokensNeedRules) && next.HasOperatorToken():
		return reject.Rejection{} // without TLS, only an unauthenticated client can set the first rules
	case who == "" && c.has(tokensNeedRules):
		return reject.Denied("you are not authenticated, so this change could lock out all operators; " +
			"create an access token that does not expire, and give its name the operate permission")
	case who == "":
		return reject.Denied("you are not authenticated, so this change could lock out all operators; " +
			"connect with a certificate or an access token")
	}
	return reject.Denied("this change would remove your operate permission as %q, and could lock out all operators; "+
		"add the line '%s operate'", who, who)
}

// rejectUnauthorizedWaiters rejects the waiting acquires of clients that have lost the permission.
// Removing a waiter may grant its lock to those behind it, so the order matters:
//
//   - Each queue is processed from the back, so that no unauthorized waiter moves to its front.
//   - Locks are processed by name. The table's own order changes with a snapshot, so members that
//     followed it would issue different tokens.
func (c *Core) rejectUnauthorizedWaiters() {
	var locks []*lock
	for l := range c.locks.order.All() {
		if l.waiters.Len > 0 {
			locks = append(locks, l)
		}
	}
	slices.SortFunc(locks, func(a, b *lock) int { return strings.Compare(a.name, b.name) })
	var unauthorized []*waiter
	for _, l := range locks {
		for w := l.waiters.Last; w != nil; w = w.inLock.Prev {
			if c.authorizeWaiter(w).Reason != dlmv1.Reason_REASON_OK {
				unauthorized = append(unauthorized, w)
			}
		}
	}
	for _, w := range unauthorized {
		f := c.authorizeWaiter(w)
		c.answerWaiter(w, c.reject(w.session, w.sequence, f))
		c.dequeue(w, f.Reason)
	}
}

func (c *Core) authorizeWaiter(w *waiter) reject.Rejection {
	f := c.authorize(w.session.who, permission.Need{Verb: verbOf(w.mode), Name: w.lock.name})
	if f.Reason == dlmv1.Reason_REASON_OK && w.options.get().evenDisabled {
		return c.authorize(w.session.who, needForDisabled(w.lock.name))
	}
	return f
}
