package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"dlm/bench/side"
)

// journalDeviceMiB leaves room for the space that dlm reserves.
const journalDeviceMiB = 2048

// journal compares dlm and Redis on one loop device, which each round formats with a journal and without.
func (c campaign) journal(ctx context.Context, file string) (err error) {
	if os.Geteuid() != 0 {
		return errors.New("it needs root, for a loop device")
	}
	image := filepath.Join(c.dir, "journal.img")
	defer func() { err = errors.Join(err, os.Remove(image)) }()
	// The blocks are written in advance, so that the file system below has no metadata to sync.
	err = c.execute(ctx, "dd", "if=/dev/zero", "of="+image, "bs=1M", fmt.Sprint("count=", journalDeviceMiB), "conv=fsync", "status=none")
	if err != nil {
		return err
	}
	device, err := side.Output("losetup", "--find", "--show", "--direct-io=on", image)
	if err != nil {
		return err
	}
	device = strings.TrimSpace(device)
	defer func() { err = errors.Join(err, c.execute(context.WithoutCancel(ctx), "losetup", "--detach", device)) }()

	var results side.Results
	for round := 1; round <= c.size.rounds; round++ {
		for _, feature := range []string{"has_journal", "^has_journal"} {
			one, err := c.measureOnExt4(ctx, device, feature)
			if err != nil {
				return err
			}
			results.AddFileSystemRound(round, one)
		}
	}
	return side.Save(file, results)
}

// measureOnExt4 formats the device, and measures one round on it.
func (c campaign) measureOnExt4(ctx context.Context, device, feature string) (results side.Results, err error) {
	const noBackgroundWork = "nodiscard,lazy_itable_init=0,lazy_journal_init=0"
	if err := c.execute(ctx, "mkfs.ext4", "-q", "-F", "-O", feature, "-E", noBackgroundWork, device); err != nil {
		return results, err
	}
	program, err := os.Executable()
	if err != nil {
		return results, err
	}
	dir, file := filepath.Join(c.dir, "mounted"), filepath.Join(c.dir, "round.json")
	// The mount ends with its namespace, however the measurement ends.
	const mountAndRun = `mkdir -p "$2" && mount "$1" "$2" && shift 2 && exec "$@"`
	err = c.execute(ctx, "unshare", "--mount", "sh", "-c", mountAndRun, "sh", device, dir,
		program, "peers", "-bin", c.bin, "-dir", dir, "-json", file, "-rounds", 1, "-cell", c.size.cell, "-warmup", c.size.warmup,
		"-peers", "dlm,redis", "-workloads", "pairs-1,clients-64")
	if err != nil {
		return results, err
	}
	return results, errors.Join(side.Load(file, &results), os.Remove(file))
}
