package acquiring

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
)

// Flags describe how a subcommand acquires a lock.
type Flags struct {
	Ttl       time.Duration
	Wait      time.Duration
	Try       bool
	Shared    bool
	exclusive bool
	// mayMeanSlots is set if the subcommand has --pool and --exclusive, but the user has asked neither
	// for slots nor for the whole pool. A pool with named slots then refuses the acquire.
	mayMeanSlots bool
	Permits      uint64
	Pool         bool
	Selector     string // Options adds the term of --slot
	slot         string
	evenDisabled bool
	Weight       uint64
	value        string
	label        string
	HoldLimit    time.Duration
	LockDelay    time.Duration
	TimedWait    bool      // --wait was given, and is not 0
	deadline     time.Time // when --wait expires; zero until the first request
	AtLeast      time.Duration
	Owner        Owner
}

// Add registers the flags of an acquire. If hold is true, it adds the flags for modes, slots, hold limit
// and lock-delay, which a subcommand that locks only for one write does not need.
func (f *Flags) Add(g *cli.Globals, cmd *cobra.Command, hold bool) {
	flags := cmd.Flags()
	flags.Var(cmdline.PositiveDuration(&f.Ttl), "ttl", "lease duration (default: the cluster's default-ttl); "+
		"the lock expires this long after the last renewal; default-ttl is initially 30s")
	f.AddWait(g, flags)
	flags.StringVar(&f.value, "value", "",
		"`text` to show in 'dlm locks'; by default, the host name and process ID")
	flags.StringVar(&f.label, "label", "",
		"`text` that names this run ("+envLabel+"); listings and the history show it instead of the command's name, "+
			"or of the build's URL on GitHub, GitLab and Jenkins")
	if hold {
		flags.BoolVar(&f.Shared, "shared", false, "acquire the lock in shared mode")
		flags.BoolVar(&f.exclusive, "exclusive", false, "take a pool with named slots as a whole; other locks are exclusive by default")
		f.AddPermits(flags)
		f.addSelect(g, cmd)
		flags.Var(cmdline.Duration(&f.HoldLimit), "hold-limit",
			"expire the lock after this long, despite renewals; a job is stopped up to 10s earlier; by default there is no limit")
		flags.Var(cmdline.Duration(&f.LockDelay), "lock-delay", "grant a lost lock to nobody for this long")
	}
}

func (f *Flags) AddWait(g *cli.Globals, flags *pflag.FlagSet) {
	flags.Var(cmdline.Duration(&f.Wait), "wait",
		"wait at most this long (default: no limit); then exit with 71; 0 is like --try")
	flags.BoolVar(&f.Try, "try", false, "do not wait if the lock is not free; exit with 71 instead")
	flags.BoolVarP(&g.Quiet, "quiet", "q", false, "do not report waiting or a lock that is not free")
}

// minResponseTime is the time that a server gets for its first response, however short --wait is.
// Without it, a short wait could fail although the lock is free.
const minResponseTime = time.Second

// WithWaitDeadline bounds the first request to a server by --wait. Its first call starts that timeout.
func (f *Flags) WithWaitDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if f.Wait == 0 {
		return ctx, func() {}
	}
	if f.deadline.IsZero() {
		f.deadline = time.Now().Add(f.Wait)
	}
	return context.WithDeadline(ctx, f.deadline.Add(max(minResponseTime-f.Wait, 0)))
}

// WithResponseDeadline bounds a later request by --wait, but leaves the server time to respond.
func (f *Flags) WithResponseDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if f.Wait == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, max(time.Until(f.deadline), minResponseTime))
}

// deadlineAt returns when --wait expires for a request that starts now, or zero without --wait. The
// input of an append may outlast the first deadline, so each later request gets the full --wait.
func (f *Flags) deadlineAt(now time.Time) time.Time {
	switch {
	case f.Wait == 0:
		return time.Time{}
	case f.deadline.After(now):
		return f.deadline
	}
	return now.Add(f.Wait)
}

// WithRemainingWait limits an acquire to what is left of --wait. The server's timeout error, which names
// the holder, then arrives before dlm gives up by its own clock.
func (f *Flags) WithRemainingWait(opts []client.LockOption) []client.LockOption {
	if !f.TimedWait {
		return opts
	}
	now := time.Now()
	left := max(f.deadlineAt(now).Sub(now), time.Millisecond)
	return append(slices.Clip(opts), client.Wait(left))
}

func (f *Flags) AddPermits(flags *pflag.FlagSet) {
	flags.Var(cmdline.PositiveCount(&f.Permits), "permits",
		"use a semaphore with this `number` of permits; all holders must pass the same number")
	flags.BoolVar(&f.Pool, "pool", false, "take slots of a pool that 'dlm pools' has defined")
	flags.Var(cmdline.PositiveCount(&f.Weight), "weight", "`number` of permits or slots to take (default: 1)")
}

// TakesSlots reports whether the lock is used as a semaphore or a pool.
func (f *Flags) TakesSlots() bool { return f.Permits > 0 || f.Pool }

// Options validates the flags, and returns the matching options of the client library. It stores o as
// the lock's owner.
func (f *Flags) Options(cmd *cobra.Command, o Owner) ([]client.LockOption, error) {
	if cmd.Flags().Changed("label") {
		_ = os.Setenv(envLabel, f.label) // nested commands belong to the same run
	}
	o.name = strings.ToValidUTF8(strings.TrimSpace(os.Getenv(envLabel)), "\ufffd")
	o.build = buildURL(os.Getenv)
	f.Owner = o
	if err := f.selectSlot(); err != nil {
		return nil, err
	}
	f.Pool = f.Pool || f.Selector != ""
	wait, err := f.WaitOptions(cmd)
	if err != nil {
		return nil, err
	}
	permits, err := f.PermitOptions()
	if err != nil {
		return nil, err
	}
	value := cmp.Or(f.value, o.Value())
	opts := []client.LockOption{
		client.Value([]byte(value)), client.HoldLimit(f.HoldLimit), client.LockDelay(f.LockDelay),
	}
	if f.Shared {
		opts = append(opts, client.Shared())
	}
	if f.exclusive && (f.Shared || f.TakesSlots()) {
		return nil, exit.Usagef("--exclusive cannot be combined with --shared, --permits, --pool, --select or --slot")
	}
	f.mayMeanSlots = cmd.Flags().Lookup("exclusive") != nil && !f.exclusive && !f.TakesSlots()
	if f.mayMeanSlots {
		opts = append(opts, client.RefuseNamedPool())
	}
	return slices.Concat(opts, permits, wait), nil
}

func (f *Flags) PermitOptions() ([]client.LockOption, error) {
	switch {
	case f.Selector != "" && f.Permits > 0:
		return nil, exit.Usagef("--select cannot be combined with --permits: the cluster stores a pool's slots")
	case f.Selector != "":
		return f.selectOptions(), nil
	case f.Pool && f.Permits > 0:
		return nil, exit.Usagef("--pool cannot be combined with --permits: the cluster stores a pool's size")
	case f.Pool:
		return []client.LockOption{client.Pool(), client.Weight(max(f.Weight, 1))}, nil
	case f.Permits > 0:
		return []client.LockOption{client.Permits(f.Permits), client.Weight(max(f.Weight, 1))}, nil
	case f.Weight > 0:
		return nil, exit.Usagef("--weight %d requires --permits or --pool", f.Weight)
	}
	return nil, nil
}

func (f *Flags) WaitOptions(cmd *cobra.Command) ([]client.LockOption, error) {
	given := cmd.Flags().Changed("wait")
	switch {
	case f.Try && given:
		return nil, exit.Usagef("--try cannot be combined with --wait")
	case f.Try:
		return []client.LockOption{client.Wait(0)}, nil
	case given:
		f.TimedWait = f.Wait > 0
		f.Try = !f.TimedWait
		return []client.LockOption{client.Wait(f.Wait)}, nil
	}
	return nil, nil
}
