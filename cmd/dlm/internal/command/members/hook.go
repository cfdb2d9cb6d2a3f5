package members

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/memberview"
	"dlm/cmd/internal/human"
	"dlm/internal/reach"
)

// hook shrinks the cluster before every rollback of Helm and every sync of Argo CD. Most rollbacks and
// syncs delete no pod, and some repair a broken cluster. So a hook fails only if the rollback or sync
// could cost a healthy cluster its quorum.
type hook struct {
	g    *cli.Globals
	pods []string // the pods that will exist after the rollback or sync
	wait time.Duration
}

// inRollbackHook reports whether the chart runs 'dlm members keep' before a rollback.
func inRollbackHook() bool { return os.Getenv("DLM_CHART_SKIP_WITHOUT_QUORUM") != "" }

// beforeRollback is the hook of a Helm rollback. It ignores even a failed TLS handshake, because a
// rollback is how an operator abandons an attempt to turn on TLS.
func (h hook) beforeRollback() error {
	return h.g.WithClient(func(ctx context.Context, c *client.Client) error {
		_, err := listOnce(ctx, h.g, c)
		switch {
		case err == nil:
			return h.keep(ctx, c, h.pods)
		case ctx.Err() != nil:
			return err
		case exit.IsDenied(err) && h.deletesPods():
			return fmt.Errorf("this rollback deletes pods, whose members must be removed first. Run "+
				"'dlm members keep %s' as an operator, and then roll back with --no-hooks: %w",
				strings.Join(h.pods, " "), err)
		}
		return goOn(err)
	})
}

// beforeSync is the hook of a sync. It also runs before the first sync, when its certificate may not exist
// yet.
func (h hook) beforeSync() error {
	answered := false
	err := h.g.WithClient(func(ctx context.Context, c *client.Client) error {
		all, err := listOnce(ctx, h.g, c)
		if err != nil {
			return err
		}
		answered = true
		return h.removeSurplus(ctx, c, all)
	})
	switch code := exit.CodeOf(err); {
	case err == nil || answered || code > exit.Signal:
		return err
	case code != exit.Unreachable && h.deletesPods():
		return fmt.Errorf("this sync deletes pods, whose members must be removed first. Correct "+
			"tls.adminSecret, or change the replicas in a later sync: %w", err)
	}
	return goOn(err)
}

// removeSurplus removes the members whose pods the sync deletes.
func (h hook) removeSurplus(ctx context.Context, c *client.Client, all []memberview.Member) error {
	if !slices.ContainsFunc(all, h.isSurplus) {
		fmt.Println("no member is removed, because every member's pod stays")
		return nil
	}
	err := h.keep(ctx, c, h.staying(all))
	if err == nil {
		return nil
	}
	// Members that an earlier scale-down has left behind must not block a sync that repairs another
	// member.
	all, listErr := listOnce(ctx, h.g, c)
	if listErr != nil || slices.ContainsFunc(all, h.quorumMayNeed) {
		return err
	}
	fmt.Fprintln(stdio.Stderr, "the quorum needs none of the surplus members, so a later sync removes them:",
		human.Plain(err.Error()))
	return nil
}

func (h hook) keep(ctx context.Context, c *client.Client, names []string) error {
	return keepTrying(ctx, h.wait, func() error { return keepOnly(ctx, h.g, c, names) })
}

// isPod reports whether a member is named like a pod of the StatefulSet.
func (h hook) isPod(m memberview.Member) bool {
	setOf := func(pod string) string { return strings.TrimRight(pod, "0123456789") }
	return setOf(m.Name) != m.Name && setOf(m.Name) == setOf(h.pods[0])
}

func (h hook) isSurplus(m memberview.Member) bool {
	return h.isPod(m) && !slices.Contains(h.pods, m.Name)
}

// quorumMayNeed reports whether deleting a member's pod would take a running voter away.
func (h hook) quorumMayNeed(m memberview.Member) bool {
	return h.isSurplus(m) && m.Role != "learner" && m.State() != "silent"
}

// staying names the pods that stay, and the members that run elsewhere, as during a migration.
func (h hook) staying(all []memberview.Member) []string {
	names := slices.Clone(h.pods)
	for _, m := range all {
		if !h.isPod(m) {
			names = append(names, m.ID)
		}
	}
	return names
}

// deletesPods reports whether there may be more pods than will stay. It needs no credentials: the
// headless Service has an address for each pod, ready or not.
func (h hook) deletesPods() bool {
	ctx, cancel := h.g.WithTimeout(context.Background())
	defer cancel()
	pods := 0
	for _, name := range h.g.Addresses() {
		addresses, err := reach.System().Resolve(ctx, name)
		var lookup *net.DNSError
		absent := errors.As(err, &lookup) && lookup.IsNotFound
		if err != nil && !absent {
			return true
		}
		pods += len(addresses)
	}
	return pods > len(h.pods)
}

// goOn lets the rollback or the sync go on without the list of members.
func goOn(why error) error {
	fmt.Fprintln(stdio.Stderr, "no member is removed, because the cluster does not list its members:",
		human.Plain(why.Error()))
	return nil
}
