package job

import (
	"cmp"
	"errors"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/suspect"
	"dlm/cmd/dlm/internal/hold/acquiring"
	"dlm/cmd/dlm/internal/process/supervise"
)

// jobFlags are the flags of `dlm lock`.
type jobFlags struct {
	acquiring.Flags
	killAfter      time.Duration
	killAfterGiven bool
	linger         time.Duration
	leavesHelpers  bool // --linger is given
	leaveRunning   bool // --leave-running
	spareDaemons   bool // --spare-daemons
	conflictCode   uint8
	disableOn      []int    // --disable-on-exit
	and            []string // --and
	separate       bool     // --separate
	detach         detachFlag
}

// NewLock returns the command `dlm lock`. By the time that the command runs, *typed must hold dlm's
// command line. If a Ctrl-C ends the job, the command sets *interrupt, so that dlm can pass the SIGINT
// on when it exits.
func NewLock(g *cli.Globals, typed *[]string, interrupt *supervise.Interrupt) *cobra.Command {
	f := &jobFlags{killAfter: supervise.DefaultKillAfter, linger: supervise.DefaultLinger}
	cmd := &cobra.Command{
		Use:   "lock NAME [flags] -- COMMAND [ARG...]",
		Short: "Run a command while holding a lock",
		Long: `Runs COMMAND while it holds the lock NAME, and exits with COMMAND's exit code.

dlm renews the lease meanwhile. COMMAND runs in its own process group. dlm forwards signals to that group and gives it the terminal.
The environment contains DLM_LOCK (the name), DLM_TOKEN (the fencing token), DLM_SESSION and
DLM_SERVER. Inside COMMAND, 'dlm append', 'dlm rm' and 'dlm renew' use the lock that is already held.
A nested 'dlm lock NAME' reuses the outer lock, unless it has --separate.
If COMMAND starts several nested 'dlm lock NAME' commands at once, they run one at a time; with
--permits or --pool, they share the permits and slots that the outer command took.

With --permits or --pool, DLM_SLOTS lists the hold's slots, separated by commas: one for each permit
taken, and the lowest free ones unless they have names. It is not set for a --weight above 1024.
A pool with named slots needs --pool, --slot, --select, --permits or --exclusive; otherwise dlm exits with 2.
Named slots add DLM_SLOT_NAME, DLM_SLOT_DIRTY and a variable for each
attribute. dlm waits while a pool is paused or the matching slots are disabled. It exits with 2 if too
few slots match, or if a pool without names has too few in service. The guide to pools (docs/pools.md)
lists all variables. The slots are released as dirty, unless COMMAND runs 'dlm mark --clean'.

The job is COMMAND and all its descendants except daemons (setsid), even those started with nohup. The
lock lasts until the job has ended. After a success, dlm waits up to 10 minutes for the processes that
COMMAND has left, and then stops them and exits with 1. If they are only its own helpers, pass --linger: it sets
that time, and keeps the exit code. After a failure or a signal, dlm stops them without that wait.
Daemons continue without the lock, and must use the fencing token. The command-line guide (docs/cli.md) says
which process gets which signal, and when.

If dlm cannot renew the lease, it stops all descendants before another client can get the lock,
including daemons unless you pass --spare-daemons. If an operator revokes the lock, dlm sends SIGTERM
immediately and SIGKILL after --kill-after, but no later than the lease as of the revocation allows.
That leaves at least half the TTL while renewals work. The next holder waits until they have all
exited, unless the operator used --now. dlm cannot signal processes of another user (sudo), so run dlm
itself as that user. On macOS it signals only COMMAND's process group and nested commands.

No other command can release the lock or take its session over. Use 'dlm revoke', which waits for the job.

With --detach, on Linux, the rest of the calling script takes the place of COMMAND. dlm goes on in the
background, and prints the variables, or code that ends the script. The hold lasts until 'dlm release',
or until the script has exited. A loss stops the script and all that it has started since the grant.
dlm exits with 2 in an interactive shell, a subshell, process 1, and a step of GitHub or Jenkins.

A watchdog process leads the group. If dlm is killed, the watchdog sends SIGTERM immediately and
releases the lock once they have all exited. If dlm is suspended, the watchdog stops them before
the lease expires. A job suspended with Ctrl-Z therefore keeps its lock for at most one TTL.

If the lock could only become free when a hold of the calling script ends (DLM_SESSION), dlm exits with 2
instead of waiting.

With --at-least, dlm exits with the job, and the cluster keeps the lock, also after a crash; 'dlm
revoke' frees it.

With --and, dlm acquires all locks atomically, each with its own token. Such requests cannot
deadlock, whatever the order of the names, and are served in arrival order. DLM_LOCK, DLM_TOKEN
and the variables of slots refer to the name that sorts last; pass the other names to 'dlm append', 'dlm renew'
and 'dlm mark' explicitly. Losing any of the locks terminates COMMAND.

The lock's history records COMMAND's exit code, and whether dlm had to stop it.`,
		Example: `  dlm lock nightly-report -- ./report.sh
  dlm lock deploy --try -- sh -c 'echo "token $DLM_TOKEN"; ./deploy'
  dlm lock db --wait 30s --ttl 10s --hold-limit 1h -- ./migrate
  dlm lock deploys --permits 4 -- ./deploy
  dlm lock nightly --try -q -E 0 --at-least 1m -- ./report.sh
  e=$(dlm lock staging --detach) || exit; eval "$e"
  dlm lock catalogue --shared -- ./read-it
  dlm lock accounts/7 --and accounts/3 -- ./migrate`,
		Args: func(cmd *cobra.Command, args []string) error {
			if f.detach != "" {
				return detachArgs(args)
			}
			return lockArgs(cmd, args, *typed)
		},
		ValidArgsFunction: complete.Lock(g),
		RunE: func(cmd *cobra.Command, args []string) error {
			name, argv := lockCommand(args)
			r := &run{jobFlags: f, g: g, names: append([]string{name}, f.and...), argv: argv}
			err := r.start(cmd)
			*interrupt = r.interrupt
			if cause, ok := errors.AsType[*exit.SignalCause](err); ok && cause.Sig == syscall.SIGINT {
				*interrupt = supervise.InterruptSelf
			}
			return err
		},
	}
	f.Add(g, cmd, true)
	cmd.Flags().StringArrayVar(&f.and, "and", nil, "also acquire the lock of this `name`, atomically; may be repeated")
	_ = cmd.RegisterFlagCompletionFunc("and",
		func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
			return complete.Lock(g)(cmd, nil, prefix)
		})
	cmd.Flags().Var(&f.detach, "detach", "hold the lock for the rest of the calling script; prints code for eval, and takes no COMMAND")
	cmd.Flags().Lookup("detach").NoOptDefVal = "sh"
	_ = cmd.RegisterFlagCompletionFunc("detach", cobra.FixedCompletions([]string{"sh", "fish"}, cobra.ShellCompDirectiveNoFileComp))
	cmd.Flags().Var(cmdline.Duration(&f.AtLeast), "at-least",
		"keep the lock this long, even if COMMAND has exited")
	cmd.Flags().Var(cmdline.PositiveDuration(&f.killAfter), "kill-after",
		"time from SIGTERM to SIGKILL; applies to a cancelled or revoked job, and if given, before a hold limit; the lease limits it after a revocation")
	cmd.Flags().Var(cmdline.Duration(&f.linger), "linger",
		"time for background processes to end; it counts from COMMAND's success, whose exit code is then kept")
	cmd.Flags().BoolVar(&f.leaveRunning, "leave-running", false,
		"let background processes outlive the lock")
	cmd.Flags().BoolVar(&f.spareDaemons, "spare-daemons", false,
		"let daemons continue even if the lock is lost")
	cmd.Flags().IntSliceVar(&f.disableOn, "disable-on-exit", nil,
		"disable the named slots after these exit `codes`; list COMMAND's codes, as in 98,99")
	cmd.Flags().BoolVar(&f.separate, "separate", false,
		"take other slots than the enclosing 'dlm lock'; needs a --select that none of its slots matches")
	cmd.Flags().Uint8VarP(&f.conflictCode, "conflict-exit-code", "E", exit.NotAcquired,
		"exit `code` if the lock is not free")
	return cmd
}

// lockCommand splits the arguments into the lock name and the command. A name that begins with a dash
// follows a first "--", so the second "--" is still in args.
func lockCommand(args []string) (name string, argv []string) {
	if len(args) > 2 && args[1] == "--" {
		return args[0], args[2:]
	}
	return args[0], args[1:]
}

func detachArgs(args []string) error {
	switch {
	case len(args) == 0:
		return errors.New("lock: missing lock name; usage: dlm lock NAME --detach")
	case len(args) > 1:
		return errors.New("lock: --detach takes one lock name, and no command; --and names further locks")
	}
	return nil
}

func lockArgs(cmd *cobra.Command, args, typed []string) error {
	switch dash := cmd.ArgsLenAtDash(); {
	case dash == 0 && len(args) > 2 && args[1] == "--":
	case len(args) == 0:
		return errors.New("lock: missing lock name; usage: dlm " + cmd.Use)
	case dash < 0 && len(args) == 1:
		return errors.New("lock: missing command: put it after --, or pass --detach to hold the lock for the rest of a script")
	case dash < 0:
		return errors.New("lock: missing -- before the command; usage: dlm " + cmd.Use)
	case dash == 0:
		return errors.New("lock: missing lock name before --")
	case len(args) == dash:
		return errors.New("lock: missing command after --")
	case dash > 1:
		return cmp.Or(cmdline.CheckBooleanValues(cmd, typed), errFurtherWord(cmd, args[1], typed))
	}
	return nil
}

// errFurtherWord refuses `dlm lock x ssh host -- ls`, which could run ls on this machine.
func errFurtherWord(cmd *cobra.Command, word string, typed []string) error {
	asCommand, asLocks := suspect.FurtherWords(cmd, typed)
	return exit.Unsafef("lock: unexpected %q: only one lock name stands before --\n"+
		"If it begins the command, write:\n  %s\nIf it names a further lock, write:\n  %s%s",
		word, cli.CommandLine(asCommand...), cli.CommandLine(asLocks...), adviseSlot(cmd, typed))
}
