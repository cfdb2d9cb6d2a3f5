package admin

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/internal/human"
)

// At a terminal, `dlm revoke` names the holders that it has revoked. It reads their names before the
// revocation. Any of these reads may fail, because the caller may lack the permission to read.

// holdersOf names the holders of a lock, by token.
func holdersOf(ctx context.Context, c *client.Client, lock string) map[uint64]string {
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	info, _ := c.GetLock(ctx, lock)
	names := map[uint64]string{}
	for _, h := range info.GetHolders() {
		names[h.GetToken()] = lockview.OfHolder(h, info.Stamp).Who()
	}
	return names
}

// findSession returns a session and the cluster time, or nil.
func findSession(ctx context.Context, c *client.Client, id uint64) (_ *dlmv1.SessionInfo, stamp uint64) {
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	a, _ := c.Query(ctx, "look up the session", &dlmv1.Read{Op: &dlmv1.Read_ListSessions{
		ListSessions: &dlmv1.ListSessions{After: id - 1, Limit: 1},
	}})
	for _, s := range a.GetSessions() {
		if s.GetSession() == id {
			return s, a.GetStamp()
		}
	}
	return nil, 0
}

// lockWithToken returns the lock whose fencing token equals number, or "". It ignores a hold whose
// session ID is that number too.
func lockWithToken(ctx context.Context, c *client.Client, number uint64) string {
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	matches := func(h *dlmv1.Holder) bool { return h.GetToken() == number && h.GetSession() != number }
	for l, err := range c.Locks(ctx, "") {
		if err != nil {
			break
		}
		if slices.ContainsFunc(l.GetHolders(), matches) {
			return l.GetLock()
		}
	}
	return ""
}

// ownerOf names the owner of a session, or returns "". It warns if the ID may be a fencing token that
// was copied from the wrong column.
func ownerOf(ctx context.Context, g *cli.Globals, c *client.Client, id uint64) (string, error) {
	s, _ := findSession(ctx, c, id)
	owner := ""
	if s != nil {
		owner = lockview.Party{Session: id, Label: s.GetLabel(), Client: s.GetWho()}.Who()
	}
	lock := lockWithToken(ctx, c, id)
	if lock == "" {
		return owner, nil
	}
	meant := []string{"revoke", "--token", strconv.FormatUint(id, 10), "--", lock}
	problem := fmt.Sprintf("%d is the fencing token of %s", id, human.Printable(lock))
	if s == nil {
		g.Warn(problem, meant)
		return "", nil
	}
	g.Warn(problem+", but as a session ID it revokes "+owner, meant)
	return owner, g.Hesitate(ctx)
}

// maxNamed bounds the holders that are named.
const maxNamed = 10

// losers lists the holders whose tokens were revoked.
func losers(holders map[uint64]string, tokens []uint64) string {
	var names []string
	for _, token := range tokens {
		if name := holders[token]; name != "" {
			names = append(names, name)
		}
	}
	if len(names) > maxNamed {
		names = append(names[:maxNamed], fmt.Sprintf("and %d more", len(names)-maxNamed))
	}
	return strings.Join(names, ", ")
}
