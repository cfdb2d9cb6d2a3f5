package show

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/listing"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

func NewLocks(g *cli.Globals) *cobra.Command {
	var out output.Format
	var watch, deadlock, readable bool
	var partition string
	interval := time.Second
	cmd := &cobra.Command{
		Use:   "locks [PREFIX]",
		Short: "List locks with their holders and waiters",
		Long: `Lists the locks whose names start with PREFIX (default: all) and that are held, awaited or in
lock-delay.

dlm reads the list in pages of 500, and each page is a consistent snapshot. Without the permission to
read the whole prefix, dlm shows only the lock of exactly that name. With --readable it lists every lock
that you may read instead, so you need not know your prefixes.

SINCE is the time since the grant or the start of the wait. UNTIL is the time until the lease expires
unless renewed, the hold limit expires ("limit"), a revocation completes ("at most") or the wait times
out ("timeout"). A hold that is "finished" or "expired" only waits for the end of its minimum hold time
("minimum"). Times pause while there is no leader, except for a holder's SINCE.

If PREFIX is the whole name of a lock with waiters, a second table says what blocks them.

A fleet of workers takes the place of its locks NAME/members and NAME/partitions, except in JSON.
It gets one line, but the PREFIX NAME or NAME/ shows its workers and their partitions. The whole name
of either lock lists its holds. --partition prints one partition's token, and the command that revokes it.

If the tables are wider than the terminal, dlm prints a few lines for each holder and waiter instead.
Output to a pipe or a file is always a table.

--watch prints the list after every change and every --interval. It redraws a terminal in place. With
-o json it prints one line per update.

--deadlock looks for a cycle of processes that wait for each other, also through nested 'dlm lock'
commands. If the cycle is still there 3s later, dlm prints it and exits with 1. It assumes that a process
which starts to wait while it holds a lock keeps that lock meanwhile. If other threads are evidently
involved, or labels do not identify the processes, dlm prints the possible cycle and exits with 0. So it
does if a timeout or hold limit will end the cycle, but it ignores one that ends within a minute. With
-o json it prints an object with the fields deadlock (true or false), doubt, ends_in_seconds and cycle.
Each wait in the cycle has session, label, lock, blocked_by, blocker_label and blocker_token.

--deadlock needs permission to read all locks. With --readable it searches only those that you may
read, and misses a cycle that passes through any other.`,
		Example: `  dlm locks
  dlm locks db/ -o json
  dlm locks --readable
  timeout 2s dlm locks --watch -o json || true
  dlm locks --deadlock`,
		Args:              cmdline.Arguments(0, 1),
		ValidArgsFunction: complete.Locks(g),
		RunE: func(_ *cobra.Command, args []string) error {
			prefix := ""
			if len(args) > 0 {
				prefix = args[0]
			}
			if watch && mistakesWatchForFormat(prefix) {
				return exit.Usagef("-w means --watch, so %[1]q would be a prefix. For the output format use -o %[1]s; "+
					"to watch that prefix use --watch %[1]s", prefix)
			}
			if deadlock && (len(args) > 0 || watch) {
				return exit.Usagef("--deadlock cannot be combined with a prefix or --watch")
			}
			if partition != "" {
				if len(args) == 0 || watch || out == "json" {
					return exit.Usagef("--partition needs a fleet's name, and cannot be combined with --watch or -o json")
				}
				return g.WithClient(func(ctx context.Context, c *client.Client) error {
					return printPartition(ctx, g, c, prefix, partition)
				})
			}
			if deadlock {
				return checkDeadlock(g, out, readable)
			}
			source, noun := locksUnder, "lock"
			if readable {
				source, noun = readableLocksUnder, "readable lock"
			}
			source = explainingExactName(source)
			if watch {
				return watchLocks(g, source, prefix, out, interval)
			}
			return g.WithClient(func(ctx context.Context, c *client.Client) error {
				found, err := printLocksAndFleets(ctx, g, c, out, source(c, prefix), prefix)
				if errors.Is(err, client.ErrDenied) && !readable && prefix == "" {
					return fmt.Errorf("%w\n'dlm locks --readable' lists what you may read", err)
				}
				if err == nil && !found && prefix != "" && out != "json" {
					fmt.Fprintf(stdio.Stderr, "dlm: no %s with the prefix %s is in use\n", noun, human.Printable(prefix))
				}
				return err
			})
		},
	}
	out.Add(cmd)
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "keep printing the list as it changes")
	cmd.Flags().BoolVar(&deadlock, "deadlock", false, "look for a deadlock between processes")
	cmd.Flags().BoolVar(&readable, "readable", false, "list or search only the locks that you may read")
	cmd.Flags().StringVar(&partition, "partition", "", "show only the fleet's partition with this number or name")
	cmd.Flags().Var(cmdline.Duration(&interval), "interval", "refresh period of --watch when nothing changes")
	return cmd
}

// printLocksAndFleets prints a list once, and reports whether it had a lock or a fleet.
func printLocksAndFleets(
	ctx context.Context, g *cli.Globals, c *client.Client, out output.Format, read listing.Reader[client.LockInfo], prefix string,
) (found bool, err error) {
	fleets, err := readFleets(ctx, g, c, prefix, out)
	if err != nil {
		return false, err
	}
	if fleets.isEmpty() {
		return printLocks(ctx, g, out, read, prefix)
	}
	read = fleets.without(read)
	if found, err = hasAny(ctx, g, read); found {
		_, err = printLocks(ctx, g, out, read, prefix)
	}
	if errors.Is(err, client.ErrDenied) && fleets.named != nil { // the caller may read just its two locks
		err = nil
	}
	if err != nil {
		return true, err
	}
	return true, fleets.print(found)
}

// hasAny spares a list of only fleets the head of an empty table.
func hasAny(ctx context.Context, g *cli.Globals, read listing.Reader[client.LockInfo]) (bool, error) {
	ctx, cancel := g.WithTimeout(ctx)
	defer cancel()
	for _, err := range read(ctx) {
		return err == nil, err
	}
	return false, nil
}

// printLocks prints a list once, and reports whether it had a lock.
func printLocks(
	ctx context.Context, g *cli.Globals, out output.Format, read listing.Reader[client.LockInfo], prefix string,
) (found bool, err error) {
	if out != "json" && stdio.IsTerminal(os.Stdout) {
		screen := lockview.NewScreen(os.Stdout, stdio.TerminalWidth(os.Stdout))
		err := listing.ForEach(ctx, g, read, func(l client.LockInfo) {
			found = true
			screen.Add(lockview.Of(l))
		})
		if err != nil {
			return found, err
		}
		return found, screen.Close()
	}
	var named lockview.Lock
	view := func(l client.LockInfo) lockview.Lock {
		found = true
		v := lockview.Of(l)
		if v.Lock == prefix {
			named = v
		}
		return v
	}
	err = listing.Print(ctx, g, out, read, view, lockview.Head, lockview.Lines)
	if err == nil && out != "json" {
		err = output.WriteTable(os.Stdout, func(w io.Writer) { lockview.CausesTable(w, named) })
	}
	return found, err
}

// mistakesWatchForFormat reports whether the user typed "-w json" or "-w table", as for etcdctl.
func mistakesWatchForFormat(prefix string) bool {
	if prefix != "json" && prefix != "table" {
		return false
	}
	i := slices.Index(os.Args, "-w")
	return i >= 0 && i+1 < len(os.Args) && os.Args[i+1] == prefix
}

// lockSource selects the locks to list.
type lockSource func(c *client.Client, prefix string) listing.Reader[client.LockInfo]

// explainingExactName adds the server's explanations to the lock whose name equals the prefix, if it has
// waiters. That takes a second read.
func explainingExactName(source lockSource) lockSource {
	return func(c *client.Client, prefix string) listing.Reader[client.LockInfo] {
		return func(ctx context.Context) iter.Seq2[client.LockInfo, error] {
			return func(yield func(client.LockInfo, error) bool) {
				source(c, prefix)(ctx)(func(l client.LockInfo, err error) bool {
					if err == nil && l.GetLock() == prefix && len(l.GetWaiters()) > 0 {
						l = withExplanations(ctx, c, l)
					}
					return yield(l, err)
				})
			}
		}
	}
}

// withExplanations reads a lock again, with the reasons why its waiters wait. It returns listed
// unchanged if that read fails, or if the waiters have gone meanwhile.
func withExplanations(ctx context.Context, c *client.Client, listed client.LockInfo) client.LockInfo {
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	l, err := c.ExplainLock(ctx, listed.GetLock(), 0)
	if err != nil || len(l.GetExplanations()) == 0 {
		return listed
	}
	return l
}

func readableLocksUnder(c *client.Client, prefix string) listing.Reader[client.LockInfo] {
	return func(ctx context.Context) iter.Seq2[client.LockInfo, error] { return c.ReadableLocks(ctx, prefix) }
}

// locksUnder reads the locks whose names start with prefix, or, if that is denied, only the lock of
// exactly that name.
func locksUnder(c *client.Client, prefix string) listing.Reader[client.LockInfo] {
	all := func(ctx context.Context) iter.Seq2[client.LockInfo, error] { return c.Locks(ctx, prefix) }
	return listing.OrExactName(prefix, all, func(ctx context.Context) iter.Seq2[client.LockInfo, error] {
		return func(yield func(client.LockInfo, error) bool) {
			l, err := c.GetLock(ctx, prefix)
			inUse := len(l.GetHolders())+len(l.GetWaiters()) > 0 || l.GetDelayedUntil() != 0
			if err != nil || inUse {
				yield(l, err)
			}
		}
	})
}

func readLocks(ctx context.Context, g *cli.Globals, read listing.Reader[client.LockInfo]) ([]lockview.Lock, error) {
	locks := []lockview.Lock{}
	err := listing.ForEach(ctx, g, read, func(l client.LockInfo) {
		locks = append(locks, lockview.Of(l))
	})
	return locks, err
}

// watchLocks reprints the list until a signal arrives, or no server answers within --connect-timeout.
func watchLocks(g *cli.Globals, source lockSource, prefix string, out output.Format, interval time.Duration) error {
	if interval < 100*time.Millisecond {
		return exit.Usagef("--interval %s: must be at least 100ms", human.Duration(interval))
	}
	c, err := g.Dial()
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	ctx, stop := exit.UntilSignal()
	defer stop()
	changed := notifyChanges(ctx, c, prefix)
	for {
		fleets, err := readFleets(ctx, g, c, prefix, out)
		if err != nil {
			return err
		}
		locks, err := readLocks(ctx, g, fleets.without(source(c, prefix)))
		if err != nil {
			return err
		}
		if err := printUpdate(locks, fleets, out); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(interval):
		case <-changed:
		}
	}
}

// printUpdate prints one update of --watch.
func printUpdate(locks []lockview.Lock, fleets fleetListing, out output.Format) error {
	if out == "json" {
		return output.WriteJSON(os.Stdout, locks, "")
	}
	if stdio.IsTerminal(os.Stdout) {
		fmt.Print("\x1b[H\x1b[2J")
	}
	now := time.Now().Format(time.TimeOnly)
	if len(locks) == 0 && !fleets.isEmpty() {
		fmt.Println(now)
		return fleets.print(false)
	}
	fmt.Println(now + "  " + output.Count(len(locks), "lock"))
	if err := printTable(locks); err != nil {
		return err
	}
	return fleets.print(true)
}

func printTable(locks []lockview.Lock) error {
	if !stdio.IsTerminal(os.Stdout) {
		return output.WriteTable(os.Stdout, lockview.Table(locks))
	}
	screen := lockview.NewScreen(os.Stdout, stdio.TerminalWidth(os.Stdout))
	for _, l := range locks {
		screen.Add(l)
	}
	return screen.Close()
}

// notifyChanges signals changes under the prefix, at most every 100 ms. The channel stays silent if
// the client may not read the whole prefix.
func notifyChanges(ctx context.Context, c *client.Client, prefix string) <-chan struct{} {
	changed := make(chan struct{}, 1)
	go func() {
		for news, err := range c.Watch(ctx, prefix, 0) {
			if err != nil {
				return
			}
			if !news.All {
				select {
				case changed <- struct{}{}:
				default:
				}
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	}()
	return changed
}
