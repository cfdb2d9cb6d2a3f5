package main

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dlm/client"
	"dlm/cmd/internal/human"
	"dlm/internal/steady"
)

// globals are the flags that all verbs have.
type globals struct {
	line    []string // the arguments as they were typed
	server  string
	connect time.Duration
	verbose bool
	quiet   bool
	keys    keyFiles
	// asked: --connect-timeout was given. It bounds then also what otherwise rides out a server that is away: a wait for a lock, and
	// changes under a hold, which end with the lease.
	asked bool
	// ran: flags and arguments were in order. What cobra says before that is about usage.
	ran bool
	// refusing: a server answers, and refuses for want of room.
	refusing atomic.Bool
}

func (g *globals) add(root *cobra.Command) {
	g.server = "127.0.0.1:50051"
	if server, set := os.LookupEnv("DLM_SERVER"); set {
		g.server = server // if it is empty, the default could be another cluster
	}
	g.connect = 5 * time.Second
	flags := root.PersistentFlags()
	flags.StringVar(&g.server, "server", g.server, "server `address`, or a comma-separated list; https:// enables TLS (DLM_SERVER)")
	g.keys.add(flags)
	flags.Var(connectTimeout{duration{&g.connect}, &g.asked}, "connect-timeout", "how long to wait for a server to respond; 0 means no limit")
	flags.BoolVarP(&g.verbose, "verbose", "v", false, "log connections and keep-alives to standard error")
}

// prepare runs after the flags are parsed, and before every subcommand.
func (g *globals) prepare(cmd *cobra.Command, _ []string) error {
	if err := cmp.Or(checkEmptyPaths(cmd), checkBooleanValues(cmd, g.line)); err != nil {
		return err
	}
	g.ran = true
	g.keys.noteEmpty(cmd.Flags())
	g.keys.share()
	return nil
}

// dial makes the client; it does not wait for a connection.
func (g *globals) dial() (*client.Client, error) {
	if err := checkServers(g.server); err != nil {
		return nil, usagef("--server (or DLM_SERVER): %w", err)
	}
	level := slog.LevelError
	if g.verbose {
		level = slog.LevelDebug
	}
	opts, err := g.keys.options()
	if err != nil {
		return nil, err
	}
	c, err := client.Dial(g.server, append(opts,
		client.WithLogger(slog.New(slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: level}))),
		client.WithClock(steady.Now), // as by default, but LeaseEnd says it exactly: supervise and the watchdog go by it
	)...)
	if errors.Is(err, client.ErrInvalid) && strings.Contains(err.Error(), "access token") {
		return nil, usagef("--token-file (or DLM_TOKEN_FILE): %w", err)
	}
	if errors.Is(err, client.ErrInvalid) {
		return nil, usagef("--server (or DLM_SERVER): %w", err)
	}
	return c, err
}

// bounded is ctx for something that a server answers at once. If it does not, that is shown on a terminal.
func (g *globals) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	cancel := context.CancelFunc(nil)
	if g.connect == 0 {
		ctx, cancel = context.WithCancel(ctx)
	} else {
		ctx, cancel = context.WithTimeout(ctx, g.connect)
	}
	stop := g.showSilence(ctx)
	return ctx, func() { cancel(); stop() }
}

// patient is ctx for something that rides out a server that is away, unless --connect-timeout was given.
func (g *globals) patient(ctx context.Context) (context.Context, context.CancelFunc) {
	if !g.asked || g.connect == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, g.connect)
}

// withClient runs f with a client and a context that a signal ends.
func (g *globals) withClient(f func(ctx context.Context, c *client.Client) error) error {
	c, err := g.dial()
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	ctx, stop := untilSignal()
	defer stop()
	return f(ctx, c)
}

// optional bounds a read that only adds detail to a command's result. The caller may lack the
// permission or the quota for that read, so its failure must not fail the command.
func optional(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, 2*time.Second)
}

// with is withClient within --connect-timeout.
func (g *globals) with(f func(ctx context.Context, c *client.Client) error) error {
	return g.withClient(func(ctx context.Context, c *client.Client) error {
		ctx, cancel := g.bounded(ctx)
		defer cancel()
		return f(ctx, c)
	})
}

// each visits a list that is read in pages, however many: every page gets --connect-timeout.
func each[T any](ctx context.Context, g *globals, read func(context.Context) iter.Seq2[T, error], visit func(T)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	patience := g.connect
	if patience == 0 {
		patience = math.MaxInt64
	}
	timer := time.AfterFunc(patience, func() { cancel(context.DeadlineExceeded) })
	defer timer.Stop()
	for item, err := range read(ctx) {
		if err != nil {
			return err
		}
		visit(item)
		timer.Reset(patience)
	}
	return nil
}

// duration is a flag for a length of time that is not negative.
type duration struct{ to *time.Duration }

func (d duration) Type() string { return "duration" }

func (d duration) String() string {
	if d.to == nil || *d.to == 0 {
		return ""
	}
	return human.Duration(*d.to)
}

func (d duration) Set(text string) (err error) {
	v, err := human.ParseDuration(text)
	if err == nil {
		*d.to = v
	}
	return err
}

// connectTimeout also notes that it was given.
type connectTimeout struct {
	duration
	given *bool
}

func (c connectTimeout) Set(text string) error {
	*c.given = true
	return c.duration.Set(text)
}

// someTime is a duration that is not 0.
type someTime struct{ duration }

func (d someTime) Set(text string) error {
	v, err := human.ParseDuration(text)
	if err == nil && v == 0 {
		err = errors.New("must not be 0; omit the flag to use the default")
	}
	if err == nil {
		*d.to = v
	}
	return err
}

// number is a flag for a session's id or a token. 0 is neither: a script whose variable is wrong must hear of it.
type number struct{ to *uint64 }

func (n number) Type() string { return "number" }

func (n number) String() string {
	if n.to == nil || *n.to == 0 {
		return ""
	}
	return strconv.FormatUint(*n.to, 10)
}

func (n number) Set(text string) error {
	v, err := strconv.ParseUint(text, 10, 64)
	if err != nil || v == 0 {
		return errors.New("must be a positive number, as shown by 'dlm locks'")
	}
	*n.to = v
	return nil
}

// amount is a flag for how many of something; 0 would be none.
type amount struct{ to *uint64 }

func (a amount) Type() string { return "number" }

func (a amount) String() string { return number(a).String() }

func (a amount) Set(text string) error {
	v, err := strconv.ParseUint(text, 10, 64)
	if err != nil || v == 0 {
		return errors.New("must be a positive integer")
	}
	*a.to = v
	return nil
}

// lockFlags are how a verb acquires a lock.
type lockFlags struct {
	ttl       time.Duration
	wait      time.Duration
	try       bool
	shared    bool
	permits   uint64
	weight    uint64
	value     string
	holdLimit time.Duration
	lockDelay time.Duration
	limited   bool      // --wait was given, and is not 0
	end       time.Time // of --wait, once something was waited for
	atLeast   time.Duration
	killAfter time.Duration
	owner     owner
	leave     bool // what the command leaves in the background
	conflict  uint8
}

// add gives a verb the flags of an acquire; hold: also those that only make sense if the lock is held for a while.
func (f *lockFlags) add(g *globals, cmd *cobra.Command, hold bool) {
	flags := cmd.Flags()
	flags.Var(someTime{duration{&f.ttl}}, "ttl", "lease duration: the lock expires this long after the last renewal (default: the cluster's default-ttl, initially 30s)")
	f.addWait(g, flags)
	flags.StringVar(&f.value, "value", "", "text to show in 'dlm locks' (default: host name and process ID)")
	if hold {
		flags.BoolVar(&f.shared, "shared", false, "acquire the lock in shared mode")
		f.addPermits(flags)
		flags.Var(duration{&f.holdLimit}, "hold-limit", "expire the lock after this long, even if the session is renewed (default: no limit)")
		flags.Var(duration{&f.lockDelay}, "lock-delay", "if the lock is lost, grant it to nobody for this long")
	}
}

func (f *lockFlags) addWait(g *globals, flags *pflag.FlagSet) {
	flags.Var(duration{&f.wait}, "wait", "wait at most this long, then exit with 71; 0 is like --try (default: no limit)")
	flags.BoolVar(&f.try, "try", false, "exit with 71 instead of waiting if the lock is not free")
	flags.BoolVarP(&g.quiet, "quiet", "q", false, "do not report waiting or a lock that is not free")
}

// leastReach is how long a server may take for its first word, however short --wait is: the lock may be free.
const leastReach = time.Second

// reach is ctx for the first word of a server: --wait bounds also that.
func (f *lockFlags) reach(ctx context.Context) (context.Context, context.CancelFunc) {
	if f.wait == 0 {
		return ctx, func() {}
	}
	if f.end.IsZero() {
		f.end = time.Now().Add(f.wait)
	}
	return context.WithDeadline(ctx, f.end.Add(max(leastReach-f.wait, 0)))
}

// until is when --wait ends for what is begun now; zero: never. Data may come in for longer than that: what is sent later has as long again.
func (f *lockFlags) until(now time.Time) time.Time {
	switch {
	case f.wait == 0:
		return time.Time{}
	case f.end.After(now):
		return f.end
	}
	return now.Add(f.wait)
}

func (f *lockFlags) addPermits(flags *pflag.FlagSet) {
	flags.Var(amount{&f.permits}, "permits", "use the lock as a semaphore with this `number` of permits; all holders must pass the same number")
	flags.Var(amount{&f.weight}, "weight", "`number` of permits to take (default: 1)")
}

// options returns the library's options, and records whose lock it is.
func (f *lockFlags) options(cmd *cobra.Command, o owner) ([]client.LockOption, error) {
	f.owner = o
	wait, err := f.waitOptions(cmd)
	if err != nil {
		return nil, err
	}
	permits, err := f.permitOptions()
	if err != nil {
		return nil, err
	}
	value := cmp.Or(f.value, o.value())
	opts := []client.LockOption{client.Value([]byte(value)), client.HoldLimit(f.holdLimit), client.LockDelay(f.lockDelay)}
	if f.shared {
		opts = append(opts, client.Shared())
	}
	return slices.Concat(opts, permits, wait), nil
}

func (f *lockFlags) permitOptions() ([]client.LockOption, error) {
	switch {
	case f.permits > 0:
		return []client.LockOption{client.Permits(f.permits), client.Weight(max(f.weight, 1))}, nil
	case f.weight > 0:
		return nil, usagef("--weight %d requires --permits", f.weight)
	}
	return nil, nil
}

func (f *lockFlags) waitOptions(cmd *cobra.Command) ([]client.LockOption, error) {
	given := cmd.Flags().Changed("wait")
	switch {
	case f.try && given:
		return nil, usagef("--try cannot be combined with --wait")
	case f.try:
		return []client.LockOption{client.Wait(0)}, nil
	case given:
		f.limited = f.wait > 0
		f.try = !f.limited
		return []client.LockOption{client.Wait(f.wait)}, nil
	}
	return nil, nil
}
