package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"dlm/client"
)

// job is work that several workers repeat under a lock. In its texts, {worker} and {run} stand for
// numbers.
type job struct {
	lock, label, value string
	workers            int
	work               time.Duration // the least; a run may take twice as long
	options            []client.LockOption
}

const (
	day   = 24 * time.Hour
	build = "https://ci.example.com/builds/{run}"
)

var (
	inPool  = []client.LockOption{client.Pool()}
	android = []client.LockOption{client.Select("os=android")}
	ios     = []client.LockOption{client.Select("os=ios")}
	recent  = []client.LockOption{client.Select("version>=13")}
	shared  = []client.LockOption{client.Shared()}
)

var jobs = []job{
	{lock: "scheduler/leader", label: "scheduler app-{worker}", value: "http://app-{worker}.example.com:8080/", workers: 2, work: day},
	{lock: "deploy/web", label: "deploy runner-{worker} " + build, value: "web 2.{run}", workers: 17, work: 20 * time.Second},
	{lock: "ml/gpus", label: "train-{run} ml-{worker}", workers: 10, work: time.Minute, options: inPool},
	{lock: "db/migrations", label: "migrate.sh app-{worker}", workers: 3, work: 3 * time.Second},
	{lock: "deploy/api", label: "deploy runner-20 " + build, workers: 1, work: time.Minute},
	{lock: "ci/phones", label: "ui-test-{run} lab-{worker}", workers: 2, work: 8 * time.Second, options: android},
	{lock: "ci/phones", label: "ios-test-{run} mac-{worker}", workers: 2, work: 8 * time.Second, options: ios},
	{lock: "lab/devices", label: "app-test " + build, workers: 8, work: time.Minute, options: recent},
	{lock: "billing/tariffs", label: "invoicer app-{worker}", workers: 3, work: time.Minute, options: shared},
	{lock: "billing/shard-{worker}", label: "ledger app-{worker}", workers: 4, work: day},
	{
		lock: "reports/daily", label: "report.sh cron-1", workers: 1, work: day,
		options: []client.LockOption{client.HoldLimit(2 * time.Second)}, // it hangs, and loses its lock
	},
}

var runs atomic.Int64

// startJobs defines the pools, and starts workers that run until ctx ends.
func startJobs(ctx context.Context, c *client.Client) error {
	_, errGPUs := c.ApplyInventory(ctx, "ml/gpus", gpus())
	_, errPhones := c.ApplyInventory(ctx, "ci/phones", phones)
	_, errLab := c.ApplyInventory(ctx, "lab/devices", devices())
	_, errSlot := c.DisableSlot(ctx, "ml/gpus", 5, "ECC errors", client.PoolBy("gpu-check"))
	if err := errors.Join(errGPUs, errPhones, errLab, errSlot); err != nil {
		return err
	}
	for _, j := range jobs {
		for worker := range j.workers {
			go j.repeat(ctx, c, worker+1)
			sleep(ctx, 50*time.Millisecond)
		}
	}
	_, err := c.DisableSlot(ctx, "ml/gpus", 2, "driver update", client.PoolBy("gpu-check")) // it drains
	return err
}

func (j job) repeat(ctx context.Context, c *client.Client, worker int) {
	for ctx.Err() == nil {
		pause := time.Second
		if err := j.runOnce(ctx, c, worker); err != nil { // its lock was lost or refused, as the page shows
			pause = 2 * time.Minute
		}
		sleep(ctx, pause)
	}
}

func (j job) runOnce(ctx context.Context, c *client.Client, worker int) error {
	run := 4100 + runs.Add(1)
	fill := strings.NewReplacer("{worker}", strconv.Itoa(worker), "{run}", fmt.Sprint(run)).Replace
	session, err := c.OpenSession(ctx, client.WithLabel(fill(j.label)))
	if err != nil {
		return err
	}
	defer session.Close(ctx)
	options := append([]client.LockOption{client.Value([]byte(fill(j.value)))}, j.options...)
	lock, err := session.Lock(ctx, fill(j.lock), options...)
	if err != nil {
		return err
	}
	sleep(lock.Context(), j.work+rand.N(j.work))
	if err := lock.Err(); err != nil {
		return err
	}
	status := uint32(0)
	if run%7 == 0 {
		status = 1
	} else {
		_ = lock.MarkClean() // only named slots have the mark
	}
	return errors.Join(lock.SetOutcome(client.Outcome{ExitStatus: &status}), lock.Unlock(ctx))
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
