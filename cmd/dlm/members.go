package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/internal/human"
)

// memberView is a member as printed.
type memberView struct {
	ID         string  `json:"id" doc:"in hexadecimal, as in the log; a server that loses its data directory gets a new ID"`
	Name       string  `json:"name" doc:"the server's --name"`
	Address    string  `json:"address" doc:"where clients and other members reach it"`
	Role       string  `json:"role" doc:"leader, voter or learner (a member that has the log but no vote)"`
	Works      bool    `json:"works" doc:"the member is healthy: it answers the leader and has the log"`
	Ready      bool    `json:"ready" doc:"it is healthy, has applied the log and awaits no promotion"`
	SafeToStop bool    `json:"safe_to_stop" doc:"the cluster keeps its quorum if this member alone stops"`
	Leaving    bool    `json:"leaving" doc:"an operator has asked to remove it"`
	Index      uint64  `json:"index" doc:"the last log index that it is known to have"`
	Lag        uint64  `json:"lag" doc:"the number of log entries that it has not acknowledged"`
	SilentSecs float64 `json:"silent_seconds" doc:"time since its last report, or since the leader was elected; members report once a second"`
	Version    string  `json:"version" doc:"the server's version; empty if it has none, or has not reported to this leader"`
	DiskLevel  uint64  `json:"disk_level" doc:"0: enough space; 1: appends are refused; 2: new sessions and locks too; 3: all requests"`
	DiskFree   uint64  `json:"disk_free" doc:"free bytes; 0 if unknown or if the disk is full"`
	SyncSecs   float64 `json:"sync_seconds" doc:"how long a write to its log takes; 0 if unknown"`
	SlowDisk   bool    `json:"slow_disk" doc:"its disk is clearly slower than those of a majority of the voters"`
	Disputed   bool    `json:"disputed" doc:"its lock table has diverged from another member's, and no majority says which is right"`

	id          uint64
	silent      time.Duration
	reported    bool // to this leader
	unreachable bool
}

func viewMember(m client.MemberInfo) memberView {
	v := memberView{
		ID: memberID(m.GetMember().GetId()), Name: m.GetMember().GetName(), Address: m.GetMember().GetAddress(), Role: "learner",
		Works: m.GetWorks(), Ready: m.GetWorks() && !m.GetUnready(), Leaving: m.GetLeaving(), Index: m.GetIndex(), Lag: m.Lag,
		Version: m.GetVersion(), DiskLevel: m.GetDiskLevel(), DiskFree: m.GetDiskFree(), Disputed: m.GetDisputed(),
		SyncSecs: time.Duration(m.GetSyncNanos()).Seconds(), SlowDisk: m.GetSlowDisk(),
		id: m.GetMember().GetId(), silent: time.Duration(m.GetSilentNanos()), unreachable: m.GetUnreachable(),
		reported: m.GetReported(),
	}
	v.SilentSecs = secs(v.silent)
	switch {
	case m.GetLeads():
		v.Role = "leader"
	case m.GetVotes():
		v.Role = "voter"
	}
	return v
}

func memberID(id uint64) string { return fmt.Sprintf("%016x", id) }

// called is a member in words.
func (v memberView) called() string {
	return human.Printable(cmp.Or(v.Address, v.Name, v.ID))
}

// silence is longer than a member that works is ever silent: it reports once a second.
const silence = 3 * time.Second

// hasReported reports whether the leader has the member's report. An older leader does not say so, but
// then passes on a part of the report.
func (v memberView) hasReported() bool { return v.reported || v.Version != "" || v.DiskFree > 0 }

func (v memberView) disk() string {
	switch {
	case !v.hasReported(), v.DiskLevel == 0 && v.DiskFree == 0: // it has just been started, and has not looked yet
		return "?"
	case v.DiskLevel == 0 && v.DiskFree >= 10<<30:
		return fmt.Sprintf("%dGiB free", v.DiskFree>>30)
	case v.DiskLevel == 0 && v.DiskFree >= 1<<30:
		return fmt.Sprintf("%d.%dGiB free", v.DiskFree>>30, v.DiskFree%(1<<30)*10>>30)
	case v.DiskLevel == 0:
		return fmt.Sprintf("%dMiB free", v.DiskFree>>20)
	}
	return []string{"", "no appends", "no new locks", "full"}[min(v.DiskLevel, 3)]
}

func (v memberView) state() string {
	switch {
	case v.Leaving:
		return "leaves"
	case v.Disputed && v.Works:
		return "differs"
	case v.Ready:
		return "works"
	case v.silent < silence && !v.unreachable:
		return "catches up"
	}
	return "silent"
}

// since is the state with what there is to say about it.
func (v memberView) since() string {
	if v.state() == "silent" {
		return "silent for " + human.Span(v.silent)
	}
	return v.state()
}

// listMembers are the servers in order of their names and addresses.
func listMembers(ctx context.Context, c *client.Client) ([]memberView, error) {
	list, err := c.Members(ctx)
	all := make([]memberView, len(list))
	for i, m := range list {
		all[i] = viewMember(m)
	}
	markSafeToStop(all)
	slices.SortFunc(all, func(a, b memberView) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Address, b.Address), cmp.Compare(a.id, b.id))
	})
	return all, err
}

func tableOfMembers(w io.Writer, all []memberView) {
	named := slices.ContainsFunc(all, func(v memberView) bool { return v.Name != "" })
	row := func(name string, cells ...any) {
		if named {
			cells = append([]any{name}, cells...)
		}
		line(w, cells...)
	}
	row("NAME", "ADDRESS", "ROLE", "STATE", "POSITION", "LAG", "DISK", "VERSION", "ID")
	for _, v := range all {
		row(human.Printable(cmp.Or(v.Name, "-")), human.Printable(cmp.Or(v.Address, "-")), v.Role, v.since(), v.Index, v.Lag, v.disk(),
			human.Printable(cmp.Or(v.Version, "?")), v.ID)
	}
}

func newMembers(g *globals) *cobra.Command {
	var out format
	var wait time.Duration
	var voters uint
	cmd := &cobra.Command{
		Use:   "members",
		Short: "List and change the members of the cluster",
		Long: `Lists the members of the cluster as the leader sees them, and says which may be stopped.

ROLE is leader, voter or learner. A learner replicates the log but does not vote. The leader
promotes learners that have caught up, so that the number of voters is odd. A ready learner takes
the vote of a member that has been out of service for 15 s, and gives it back when that member returns.

STATE is one of:
  works       healthy and ready
  catches up  more than about 2 s behind the log, or waiting for its promotion
  silent      unreachable
  leaves      being removed
  differs     its lock table has diverged, and no majority says which one is right

LAG is the number of log entries that a member has not acknowledged.

To add a member, start a server with --join. Before you stop a member, use --wait to make sure that
all others are ready.`,
		Example: `  dlm members
  dlm members -o json
  dlm members --wait 5m
  dlm members --wait 5m --voters 1`,
		Args:              noOtherMembersVerb,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(*cobra.Command, []string) error {
			return g.withClient(func(ctx context.Context, c *client.Client) error {
				all, err := g.listSettled(ctx, c, wait, int(voters))
				if err != nil {
					return err
				}
				return out.print(all, func(w io.Writer) {
					tableOfMembers(w, all)
					printAdvice(w, all)
				})
			})
		},
	}
	out.add(cmd)
	cmd.Flags().Var(duration{&wait}, "wait", "wait up to this long for all members to be ready and for the expected number of voters; otherwise exit with 1")
	cmd.Flags().UintVar(&voters, "voters", 0, "with --wait: the expected `number` of voters; 0 derives it from the number of members")
	cmd.AddCommand(newMembersRemove(g), newMembersKeep(g), newMembersReplace(g), newMembersTransfer(g), newMembersFound(g), newMembersRecover(), newMembersSetAside())
	return cmd
}

// noOtherMembersVerb says what does here what others have a command for.
func noOtherMembersVerb(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	switch args[0] {
	case "add", "join":
		return errors.New("members: no command adds a server. Start it with an empty data directory and --join HOST:PORT, the address of any member")
	case "promote":
		return errors.New("members: no command promotes a learner. The leader does so once the learner has caught up; 'dlm members --wait 5m' waits for that")
	case "list", "ls":
		return errors.New("members: 'dlm members' without a subcommand lists them")
	}
	return fmt.Errorf("members: there is no command %q; 'dlm members --help' lists the subcommands", args[0])
}

// listSettled lists the members once they work, after `wait` at the latest. A group may have no leader meanwhile.
func (g *globals) listSettled(ctx context.Context, c *client.Client, wait time.Duration, voters int) ([]memberView, error) {
	if wait == 0 {
		return g.listOnce(ctx, c)
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	last := ""
	for {
		all, err := listMembers(ctx, c)
		if err == nil && settled(all, voters, time.Since(began)) {
			return all, nil
		}
		if err == nil {
			last = unsettled(all, voters)
		}
		select {
		case <-time.After(changeEvery):
		case <-ctx.Done():
			if err != nil && last == "" {
				return nil, err
			}
			return nil, errors.New(last)
		}
	}
}

// settled says whether all members work and an odd number votes, as many as can. Each must have reported within that time: the leader may not have
// noticed yet that one was stopped.
func settled(all []memberView, voters int, within time.Duration) bool {
	vote := 0
	for _, v := range all {
		if v.state() != "works" || !v.hasReported() || v.silent > within {
			return false
		}
		if v.Role != "learner" {
			vote++
		}
	}
	return vote == votersWanted(all, voters)
}

func votersWanted(all []memberView, voters int) int {
	if voters == 0 {
		return min(len(all)-(1-len(all)%2), 5)
	}
	return voters
}

// unsettled says how far the members are from what is waited for, and what to do.
func unsettled(all []memberView, voters int) string {
	work, vote := 0, 0
	for _, v := range all {
		if v.state() == "works" {
			work++
		}
		if v.Role != "learner" {
			vote++
		}
	}
	wanted := votersWanted(all, voters)
	text := fmt.Sprintf("ready members: %d of %d, voters: %d of %d", work, len(all), vote, wanted)
	if missing := wanted - len(all); missing > 0 {
		return fmt.Sprintf("%s\nNext: start %s with an empty data directory and --join %s", text, count(missing, "more server"), leaderOf(all).called())
	}
	if advice := nextStep(all); advice != "" {
		text += "\n" + advice
	}
	return text
}

// findMember is the one that an operator names by id, name or address.
func findMember(all []memberView, text string) (memberView, error) {
	var found []memberView
	for _, v := range all {
		if text != "" && (v.Name == text || v.Address == text) {
			found = append(found, v)
		}
	}
	if id, ok := parseMember(text); ok && len(found) == 0 {
		for _, v := range all {
			if v.id == id {
				return v, nil
			}
		}
	}
	switch len(found) {
	case 0:
		return memberView{}, &exitError{exitAbsent, fmt.Errorf("no member has the name, address or id %q; 'dlm members' lists them", human.Printable(text))}
	case 1:
		return found[0], nil
	}
	ids := make([]string, len(found))
	for i, v := range found {
		ids[i] = v.ID
	}
	return memberView{}, usagef("%d members match %q: name one by its ID, %s", len(found), human.Printable(text), strings.Join(ids, " or "))
}

func parseMember(text string) (id uint64, ok bool) {
	id, err := strconv.ParseUint(text, 16, 64)
	return id, err == nil && id != 0
}

// changeTime is how long a change of the members may take: the lead may have to be handed over first.
const changeTime = 30 * time.Second

// changing runs f, which changes the members that it is given.
func (g *globals) changing(f func(ctx context.Context, c *client.Client, all []memberView) error) error {
	return g.withClient(func(ctx context.Context, c *client.Client) error {
		all, err := g.listOnce(ctx, c)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, max(changeTime, g.connect))
		defer cancel()
		return f(ctx, c, all)
	})
}

// listOnce is listMembers within --connect-timeout.
func (g *globals) listOnce(ctx context.Context, c *client.Client) ([]memberView, error) {
	ctx, cancel := g.bounded(ctx)
	defer cancel()
	return listMembers(ctx, c)
}

func oneMember(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return fmt.Errorf("which member? Give its ID, name or address: dlm members %s", cmd.Use)
	}
	return nil
}

func (g *globals) completeMembers(_ *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	return g.ask(func(ctx context.Context, c *client.Client, add func(string) bool) {
		all, err := listMembers(ctx, c)
		if err != nil || len(args) > 0 {
			return
		}
		for _, v := range all {
			if strings.HasPrefix(v.ID, prefix) {
				add(fmt.Sprintf("%s\t%s %s", v.ID, human.Printable(v.Name), human.Printable(v.Address)))
			}
		}
	})
}

func newMembersRemove(g *globals) *cobra.Command {
	return &cobra.Command{
		Use:   "remove MEMBER",
		Short: "Remove a member from the cluster",
		Long: `Removes a member, given by its ID, name or address, and returns when it has left. The removed
server exits, and its data directory is fenced. It can join again as a new member, with an empty
directory or with --rejoin.

A removal that would lose quorum is refused and changes nothing. A member that is still reachable
must be given by its ID, because it may have taken over the name or address of the member that you
mean. Repeating a removal by ID is harmless.`,
		Example: `  dlm members remove 5f0c8a1be2d94c77
  dlm members remove b.example:50051`,
		Args:              oneMember,
		ValidArgsFunction: g.completeMembers,
		RunE: func(_ *cobra.Command, args []string) error {
			return g.changing(func(ctx context.Context, c *client.Client, all []memberView) error {
				id, byID := parseMember(args[0])
				m, err := findMember(all, args[0])
				switch {
				case err != nil && (!byID || codeOf(err) != exitAbsent):
					return err
				case err != nil: // it may have left before
					m = memberView{id: id, ID: memberID(id)}
				case (m.state() != "silent" || m.silent < silence) && (!byID || m.id != id):
					return fmt.Errorf("%s is member %s, which is still reachable: to remove it anyway, run 'dlm members remove %s'", human.Printable(args[0]), m.ID, m.ID)
				}
				if err := c.RemoveMember(ctx, m.id, operator()); err != nil {
					return err
				}
				return g.sayLeft(ctx, c, m)
			})
		},
	}
}

// sayLeft tells what a removal has led to.
func (g *globals) sayLeft(ctx context.Context, c *client.Client, m memberView) error {
	fmt.Printf("%s is no longer a member\n", m.called())
	all, err := listMembers(ctx, c)
	if err != nil {
		return nil // that is another matter
	}
	if advice := advise(all); advice != "" {
		fmt.Println(advice)
	}
	return nil
}

func newMembersTransfer(g *globals) *cobra.Command {
	return &cobra.Command{
		Use:   "transfer [MEMBER]",
		Short: "Transfer leadership to another voter",
		Long: `Transfers leadership to MEMBER, or to the voter whose log is most up to date. Clients see a pause of
a few milliseconds, and keep their sessions, locks and places in queues. In a cluster of two, the
learner becomes the voter. A leader whose disk is clearly worse than the others' hands over again.`,
		Example: `  dlm members transfer
  dlm members transfer b.example:50051`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: g.completeMembers,
		RunE: func(_ *cobra.Command, args []string) error {
			return g.changing(func(ctx context.Context, c *client.Client, all []memberView) error {
				var to memberView
				if len(args) > 0 {
					var err error
					if to, err = findMember(all, args[0]); err != nil {
						return err
					}
				}
				for range transferTries {
					from := leaderOf(all)
					if from.id != 0 && from.id == to.id {
						break
					}
					if err := c.TransferLead(ctx, from.id, to.id, operator()); err != nil {
						return err
					}
					var err error
					if all, err = listMembers(ctx, c); err != nil {
						return err
					}
					if to.id == 0 {
						break
					}
				}
				leader := leaderOf(all)
				if to.id != 0 && leader.id != to.id {
					return fmt.Errorf("the leader is %s, not %s: another transfer or an election has interfered", leader.called(), to.called())
				}
				fmt.Printf("%s leads\n", leader.called())
				return nil
			})
		},
	}
}

// transferTries is how often a member is asked to hand over to the one that is to lead. Yet another one leads if the successor failed just then.
const transferTries = 3

func leaderOf(all []memberView) memberView {
	for _, v := range all {
		if v.Role == "leader" {
			return v
		}
	}
	return memberView{}
}

func newMembersFound(g *globals) *cobra.Command {
	var expect uint16
	var wait time.Duration
	cmd := &cobra.Command{
		Use:     "bootstrap",
		Aliases: []string{"found"},
		Short:   "Bootstrap a cluster from servers that all have --join  (alias: found)",
		Long: `Creates a cluster from servers that were all started with --join and an empty data directory. Such
servers never bootstrap a cluster by themselves, so run this command once.

If the servers already have a cluster, the command changes nothing and succeeds. Otherwise every
server in --join must answer, including every address that a DNS name resolves to. If --join is a DNS name that may not list
all servers yet, use --expect. If the servers may still be starting, use --wait.`,
		Example: `  dlm members bootstrap
  dlm members bootstrap --expect 3 --wait 5m`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(*cobra.Command, []string) error {
			return g.withClient(func(ctx context.Context, c *client.Client) error {
				return keepTrying(ctx, wait, func() error { return g.bootstrap(ctx, c, int(expect)) })
			})
		},
	}
	cmd.Flags().Uint16Var(&expect, "expect", 0, "refuse unless at least this `number` of servers answers")
	cmd.Flags().Var(duration{&wait}, "wait", "keep trying for this long while servers are missing")
	return cmd
}

func (g *globals) bootstrap(ctx context.Context, c *client.Client, expect int) error {
	if err := g.awaitServer(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, max(changeTime, g.connect))
	defer cancel()
	id, err := c.Bootstrap(ctx, operator(), expect)
	switch {
	case errors.Is(err, client.ErrExists):
		fmt.Println("nothing to do: the cluster already exists")
		return nil
	case err == nil:
		fmt.Printf("bootstrapped cluster %x\n", id)
	}
	return err
}

// keepTrying repeats an idempotent change until it succeeds or wait has passed, and reports each new
// reason for waiting. It does not wait for a permission.
func keepTrying(ctx context.Context, wait time.Duration, change func() error) error {
	for began, told := time.Now(), ""; ; {
		err := change()
		if err == nil || time.Since(began) >= wait || codeOf(err) == exitRefused {
			return err
		}
		if why := human.Plain(err.Error()); why != told {
			told = why
			fmt.Fprintln(stderr, "waiting:", why)
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func newMembersReplace(g *globals) *cobra.Command {
	return &cobra.Command{
		Use:   "replace OLD NEW",
		Short: "Replace a member with a new one",
		Long: `Waits until the member NEW has caught up, and then removes OLD. NEW, or an older spare, is promoted in
the same step, so the cluster never tolerates fewer failures than before. If a spare has OLD's vote, it
hands it to NEW within 10s. Start NEW first, with --join and an empty data directory.

You do not need this command if the new server has the address and the name of an unreachable member:
it replaces that member automatically.`,
		Example:           `  dlm members replace b.example:50051 d.example:50051`,
		Args:              cobra.MaximumNArgs(2),
		ValidArgsFunction: g.completeMembers,
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 {
				return usagef("two members are needed, the old one and the new one: dlm members replace OLD NEW")
			}
			return g.withClient(func(ctx context.Context, c *client.Client) error {
				old, successor, err := g.waitForSuccessor(ctx, c, args[0], args[1])
				if err != nil {
					return err
				}
				ctx, cancel := context.WithTimeout(ctx, max(changeTime, g.connect))
				defer cancel()
				if err := c.ReplaceMember(ctx, old.id, successor.id, operator()); err != nil {
					return err
				}
				return g.sayLeft(ctx, c, old)
			})
		},
	}
}

// waitForSuccessor returns both members once the new one has the log. A large one may take long, so only a signal ends it.
func (g *globals) waitForSuccessor(ctx context.Context, c *client.Client, oldName, newName string) (old, m memberView, err error) {
	began := time.Now()
	for told := false; ; told = true {
		all, err := g.listOnce(ctx, c)
		if err != nil {
			return old, m, err
		}
		if old, err = findMember(all, oldName); err != nil {
			return old, m, err
		}
		m, err = findMember(all, newName)
		switch {
		case err != nil && codeOf(err) == exitAbsent && time.Since(began) < joinTime: // it may have been started a moment ago
		case err != nil && codeOf(err) == exitAbsent:
			return old, m, &exitError{exitAbsent, fmt.Errorf("%w. %s", err, howToJoin(old, all))}
		case err != nil:
			return old, m, err
		case m.id == old.id:
			return old, m, usagef("%s and %s are the same member", human.Printable(oldName), human.Printable(newName))
		case m.Ready:
			return old, m, nil
		case !told:
			fmt.Fprintf(stderr, "waiting until %s has caught up: %d entries to go\n", m.called(), m.Lag)
		}
		select {
		case <-time.After(changeEvery):
		case <-ctx.Done():
			return old, m, context.Cause(ctx)
		}
	}
}

// joinTime is how long a server may take to join that was started just now.
const joinTime = 5 * time.Second

// changeEvery is how often a command looks whether something has come to pass.
const changeEvery = 200 * time.Millisecond

// howToJoin is for who wants to replace a member by a server that has not joined.
func howToJoin(old memberView, all []memberView) string {
	var others []string
	for _, v := range all {
		if v.id != old.id && v.Works && v.Address != "" {
			others = append(others, v.Address)
		}
	}
	if len(others) == 0 {
		return "There is no other healthy member that a new server could join"
	}
	return "Start the new server with an empty data directory, the same --peer-secret or TLS flags as the others, and --join " + strings.Join(others, ",")
}
