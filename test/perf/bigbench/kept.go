package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
)

// What it costs to keep much: in memory, in snapshots, in backups.

// killed kills a server with n locks and starts it again. The log has all of them, since the last snapshot is older than most.
func (s *settings) killed(data string, n int) (got []figure, err error) {
	var before float64
	if err := s.serve(data, nil, func(server *rig.Server, addr string, _ *client.Client) error {
		err := hold(addr, n, s.sessions)
		before = peak(server.Pid())
		return err
	}); err != nil {
		return nil, err
	}
	began := time.Now()
	err = s.serve(data, nil, func(server *rig.Server, _ string, _ *client.Client) error {
		took, after := time.Since(began), peak(server.Pid())
		got = []figure{
			{"it serves again after", "s", took.Seconds()},
			{"memory before the kill, most", "MB", before},
			{"memory of the restart, most", "MB", after},
			{"that is", "x", after / before},
		}
		return nil
	})
	return got, err
}

// backups makes a backup of n files of a line each while somebody checks a token, and restores it.
func (s *settings) backups(data string, n int) (got []figure, err error) {
	err = s.serve(data, nil, func(_ *rig.Server, addr string, c *client.Client) error {
		ctx := context.Background()
		session, err := c.OpenSession(ctx)
		if err != nil {
			return err
		}
		l, err := session.Lock(ctx, "files")
		if err != nil {
			return err
		}
		if err := many(256, n, func(i int) error {
			_, err := l.Append(ctx, fmt.Sprintf("file-%07d", i), []byte("a line of a log\n"))
			return err
		}); err != nil {
			return err
		}
		var copied bytes.Buffer
		var backup time.Duration
		took, err := during(addr, check, func() error {
			began := time.Now()
			err := c.Backup(ctx, &copied, time.Minute)
			backup = time.Since(began)
			return err
		})
		if err != nil {
			return err
		}
		restored := filepath.Join(filepath.Dir(data), "restored")
		began := time.Now()
		cmd := exec.Command(filepath.Join(filepath.Dir(s.server), "dlm"), "restore", "-", "--data", restored, "--now")
		cmd.Stdin = &copied
		if said, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("dlm restore: %w: %s", err, said)
		}
		restore := time.Since(began)
		got = []figure{
			{"a backup", "s", backup.Seconds()},
			{"dlm check meanwhile, longest", "ms", ms(quantile(took, 1))},
			{"a restore", "s", restore.Seconds()},
		}
		return os.RemoveAll(restored)
	})
	return got, err
}

// waiters has n callers wait for one lock while snapshots are taken all the time, and somebody else locks and unlocks.
func (s *settings) waiters(data string, n int) (got []figure, err error) {
	err = s.serve(data, []string{"--snapshot-bytes", "256KiB"}, func(server *rig.Server, addr string, c *client.Client) error {
		ctx := context.Background()
		holder, err := c.OpenSession(ctx)
		if err != nil {
			return err
		}
		if _, err := holder.Lock(ctx, "wanted"); err != nil {
			return err
		}
		waiting, err := client.Dial(addr)
		if err != nil {
			return err
		}
		var wg sync.WaitGroup
		defer wg.Wait()
		defer waiting.Leave()
		const each = 500 // of a session, well within its window
		for i := 0; i < n; i += each {
			session, err := waiting.OpenSession(ctx)
			if err != nil {
				return err
			}
			for range min(each, n-i) {
				wg.Go(func() { _, _ = session.Lock(ctx, "wanted", client.Shared()) })
			}
		}
		for queued := uint64(0); queued < uint64(n); time.Sleep(10 * time.Millisecond) {
			status, err := c.Status(ctx)
			if err != nil {
				return err
			}
			queued = status.Waiters
		}
		snapshots := watch(data)
		took, err := during(addr, pairs(), func() error { time.Sleep(5 * time.Second); return nil })
		if err != nil {
			return err
		}
		seen := snapshots()
		if seen.count < 2 {
			return fmt.Errorf("there was no snapshot meanwhile")
		}
		got = []figure{
			{"snapshots meanwhile", "", float64(seen.count)},
			{"another client's pair meanwhile, p99", "ms", ms(quantile(took, 0.99))},
			{"another client's pair meanwhile, longest", "ms", ms(quantile(took, 1))},
		}
		return nil
	})
	return got, err
}

// pairs locks and unlocks.
func pairs() func(ctx context.Context, c *client.Client) error {
	var session *client.Session
	return func(ctx context.Context, c *client.Client) (err error) {
		if session == nil {
			if session, err = c.OpenSession(ctx); err != nil {
				return err
			}
		}
		l, err := session.Lock(ctx, "pair")
		if err != nil {
			return err
		}
		return l.Unlock(ctx)
	}
}
