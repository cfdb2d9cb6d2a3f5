package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
)

// figure is one measured number.
type figure struct {
	name, unit string
	value      float64
}

// load is something that a busy installation has much of, measured on a server of its own.
type load struct {
	name    string
	usual   int // the other size is ten times that
	measure func(s *settings, data string, n int) ([]figure, error)
}

var loads = []load{
	{"files that are appended to", 1_000, (*settings).appends},
	{"goroutines that read 250 KB each through one client", 30, (*settings).readers},
	{"locks with names of 200 bytes, of one session whose connection breaks", 27_000, (*settings).reconnect},
	{"locks that are listed", 100_000, (*settings).listing},
	{"locks that are held when the server is killed", 50_000, (*settings).killed},
	{"files of 16 bytes that are backed up", 1_000, (*settings).backups},
	{"waiters of one lock, of which snapshots are taken", 6_000, (*settings).waiters},
}

// sizes measures each load at its usual size and at ten times that, and prints both and their factor.
func (s *settings) sizes(dir string) error {
	fmt.Printf("%-40s %12s %12s %8s\n", "", "usual", "ten times", "factor")
	for i, l := range loads {
		var both [2][]figure
		for j, n := range []int{l.usual / s.less, 10 * l.usual / s.less} {
			data := filepath.Join(dir, fmt.Sprint("load-", i, "-", j))
			got, err := l.measure(s, data, n)
			if err != nil {
				return fmt.Errorf("%d %s: %w", n, l.name, err)
			}
			both[j] = got
			if err := os.RemoveAll(data); err != nil {
				return err
			}
		}
		fmt.Printf("%d and %d %s\n", l.usual/s.less, 10*l.usual/s.less, l.name)
		for k, f := range both[0] {
			more := both[1][k]
			fmt.Printf("%-40s %12s %12s %8.1f\n", "  "+f.name, f, more, more.value/max(f.value, 1e-9))
		}
	}
	return nil
}

func (f figure) String() string { return fmt.Sprintf("%.4g %s", f.value, f.unit) }

func ms(d time.Duration) float64 { return float64(d) / 1e6 }

// serve runs a server; do gets a client of it.
func (s *settings) serve(data string, args []string, do func(server *rig.Server, addr string, c *client.Client) error) error {
	server, err := rig.StartServer(s.server, data, args...)
	if err != nil {
		return err
	}
	defer server.Kill()
	serving, err := ready(server)
	if err != nil {
		return err
	}
	c, err := client.Dial(serving.Address)
	if err != nil {
		return err
	}
	defer c.Leave()
	return do(server, serving.Address, c)
}

// during asks again and again while something else goes on, and says how long the answers took, in order.
func during(addr string, ask func(ctx context.Context, c *client.Client) error, what func() error) ([]time.Duration, error) {
	c, err := client.Dial(addr)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	var over atomic.Bool
	var took []time.Duration
	var failed error
	var wg sync.WaitGroup
	wg.Go(func() {
		for !over.Load() && failed == nil {
			began := time.Now()
			failed = ask(ctx, c)
			took = append(took, time.Since(began))
			time.Sleep(2 * time.Millisecond)
		}
	})
	err = what()
	over.Store(true)
	wg.Wait()
	slices.Sort(took)
	return took, errors.Join(err, failed)
}

func quantile(took []time.Duration, q float64) time.Duration {
	return took[min(len(took)-1, int(q*float64(len(took))))]
}

func check(ctx context.Context, c *client.Client) error {
	_, _, err := c.CheckToken(ctx, "some-lock", 5)
	return err
}

// many calls do for 0 to n-1, from callers at once.
func many(callers, n int, do func(i int) error) error {
	errs := make([]error, callers)
	var wg sync.WaitGroup
	for w := range callers {
		wg.Go(func() {
			for i := w; i < n && errs[w] == nil; i += callers {
				errs[w] = do(i)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// appends adds a few bytes to each of n new files, ten times; meanwhile and for a while afterwards somebody checks a token.
func (s *settings) appends(data string, n int) (got []figure, err error) {
	err = s.serve(data, nil, func(server *rig.Server, addr string, c *client.Client) error {
		ctx := context.Background()
		session, err := c.OpenSession(ctx)
		if err != nil {
			return err
		}
		l, err := session.Lock(ctx, "files")
		if err != nil {
			return err
		}
		var appended time.Duration
		took, err := during(addr, check, func() error {
			began := time.Now()
			err := many(256, 10*n, func(i int) error {
				_, err := l.Append(ctx, fmt.Sprintf("file-%07d", i%n), []byte("a line of a log\n"))
				return err
			})
			appended = time.Since(began)
			time.Sleep(2 * time.Second)
			return err
		})
		if err != nil {
			return err
		}
		began := time.Now()
		err = server.Stop()
		got = []figure{
			{"ten appends to each", "s", appended.Seconds()},
			{"dlm check meanwhile, p99", "ms", ms(quantile(took, 0.99))},
			{"dlm check meanwhile, longest", "ms", ms(quantile(took, 1))},
			{"stop right afterwards", "ms", ms(time.Since(began))},
		}
		return err
	})
	return got, err
}

// readers lets n goroutines read a file each, all at once.
func (s *settings) readers(data string, n int) (got []figure, err error) {
	err = s.serve(data, nil, func(server *rig.Server, addr string, c *client.Client) error {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		session, err := c.OpenSession(ctx)
		if err != nil {
			return err
		}
		l, err := session.Lock(ctx, "file")
		if err != nil {
			return err
		}
		if _, err := l.Append(ctx, "file", make([]byte, 250_000)); err != nil {
			return err
		}
		var read time.Duration
		took, err := during(addr, check, func() error {
			began := time.Now()
			err := many(n, n, func(int) error {
				_, err := c.ReadFile(ctx, "file")
				return err
			})
			read = time.Since(began)
			return err
		})
		if err != nil {
			return err
		}
		got = []figure{
			{"all have read", "ms", ms(read)},
			{"dlm check meanwhile, longest", "ms", ms(quantile(took, 1))},
			{"memory of the server, most", "MB", peak(server.Pid())},
		}
		return nil
	})
	return got, err
}

// reconnect breaks the connection of a session with n locks, and measures until the session can do something again.
func (s *settings) reconnect(data string, n int) (got []figure, err error) {
	err = s.serve(data, nil, func(server *rig.Server, addr string, _ *client.Client) error {
		p, err := rig.NewProxy(addr)
		if err != nil {
			return err
		}
		defer p.Close()
		c, err := client.Dial(p.Addr())
		if err != nil {
			return err
		}
		defer c.Leave()
		ctx := context.Background()
		session, err := c.OpenSession(ctx, client.WithTTL(30*time.Second))
		if err != nil {
			return err
		}
		long := strings.Repeat("x", 190)
		if err := many(256, n, func(i int) error {
			_, err := session.Lock(ctx, fmt.Sprintf("%010d%s", i, long))
			return err
		}); err != nil {
			return err
		}
		p.Cut()
		began := time.Now()
		l, err := session.Lock(ctx, "again")
		if err != nil {
			return err
		}
		got = []figure{{"the next lock after the break", "ms", ms(time.Since(began))}}
		if held := len(session.Locks()); held != n+1 || !l.Held() {
			return fmt.Errorf("%d locks are left", held)
		}
		return nil
	})
	return got, err
}

// listing lists n locks while somebody else locks and unlocks.
func (s *settings) listing(data string, n int) (got []figure, err error) {
	err = s.serve(data, nil, func(server *rig.Server, addr string, c *client.Client) error {
		if err := hold(addr, n, s.sessions); err != nil {
			return err
		}
		runtime.GC() // what held them is gone, and has no part in what follows
		alone, err := during(addr, pairs(), func() error { time.Sleep(3 * time.Second); return nil })
		if err != nil {
			return err
		}
		var listed time.Duration
		meanwhile, err := during(addr, pairs(), func() error {
			began, seen := time.Now(), 0
			for _, err := range c.Locks(context.Background(), "") {
				if err != nil {
					return err
				}
				seen++
			}
			listed = time.Since(began)
			if seen < n {
				return fmt.Errorf("%d of %d locks were listed", seen, n)
			}
			return nil
		})
		got = []figure{
			{"a list of all", "s", listed.Seconds()},
			{"another client's pair before, p99", "ms", ms(quantile(alone, 0.99))},
			{"another client's pair meanwhile, p99", "ms", ms(quantile(meanwhile, 0.99))},
		}
		return err
	})
	return got, err
}

// peak is the most memory that a process has had, in MB; 0 if that cannot be told.
func peak(pid int) float64 {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0
	}
	for _, l := range strings.Split(string(b), "\n") {
		var kb float64
		if _, err := fmt.Sscanf(l, "VmHWM: %f kB", &kb); err == nil {
			return kb / 1000
		}
	}
	return 0
}
