package page

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var measure = flag.Bool("measure", false, "measure the page, as make measure does")

const (
	callers = 64
	pages   = 10
	refresh = 2 * time.Second // as in feed.js
)

// TestMeasure reports figures, and judges none. Ten browsers would take the server's CPU time here, so
// it records the requests of one, and repeats those.
func TestMeasure(t *testing.T) {
	if !*measure {
		t.Skip("run by make measure")
	}
	c := startCluster(t, 1)
	c.fill(100_000, 1000)
	var requests []string
	t.Run("first screen", func(t *testing.T) {
		b := open(t, c.url+"openapi.json")
		b.Call("Page.addScriptToEvaluateOnNewDocument", fields{"source": `
			(function look() {
				if (document.querySelector("#rows tr")) setTimeout(() => window.painted = performance.now());
				else requestAnimationFrame(look);
			})()`}, nil)
		for _, rtt := range []int{0, 50} {
			b.Call("Network.emulateNetworkConditions", fields{"offline": false, "latency": rtt, "downloadThroughput": -1, "uploadThroughput": -1}, nil)
			times := make([]float64, 9)
			for i := range times {
				b.Call("Page.navigate", fields{"url": fmt.Sprint(c.url, "?", i)}, nil)
				b.Until(fmt.Sprintf(`location.search === "?%d" && window.painted`, i))
				b.Eval("painted", &times[i])
			}
			t.Logf("ms until the first screen, with %d ms of latency: %s", rtt, spread(times))
		}
		b.sees("body", "100,000", "1,000 waiters")
		// An open page repeats the latest request for each path. Only the first overview has no search.
		const urls = `performance.getEntriesByType("resource").map(r => r.name).filter(n => n.includes("/v1/"))`
		b.Until(urls + `.some(n => n.includes("deadlock"))`)
		b.Eval(`[...new Map(`+urls+`.map(n => [new URL(n).pathname, n])).values()]`, &requests)
	})
	began := time.Now()
	c.fetch(c.url + "v1/locks?readable=true&find=nothing")
	t.Logf("a search through all locks: %v", time.Since(began))
	var alone, ratios []float64
	for round := range 30 {
		var without, with float64
		if round%2 == 0 {
			without, with = c.pairsPerSecond(nil), c.pairsPerSecond(requests)
		} else {
			with, without = c.pairsPerSecond(requests), c.pairsPerSecond(nil)
		}
		alone, ratios = append(alone, without), append(ratios, 100*with/without)
	}
	t.Logf("pairs/s without pages: %s", spread(alone))
	t.Logf("%% of that with %d pages of %d requests each: %s", pages, len(requests), spread(ratios))
}

func spread(x []float64) string {
	slices.Sort(x)
	n := len(x)
	return fmt.Sprintf("median %.1f, quartiles %.1f and %.1f, highest %.1f", (x[(n-1)/2]+x[n/2])/2, x[n/4], x[n*3/4], x[n-1])
}

// fill has each of the sessions hold a share of the locks, and another session wait for one of them.
func (c *cluster) fill(locks, sessions int) {
	ctx := c.t.Context()
	var filling sync.WaitGroup
	for s := range sessions {
		holder, err := c.client.OpenSession(ctx)
		check(c.t, err)
		waiter, err := c.client.OpenSession(ctx)
		check(c.t, err)
		filling.Go(func() {
			for i := range locks / sessions {
				if _, err := holder.Lock(ctx, fmt.Sprintf("held/%d/%d", s, i)); err != nil {
					c.t.Error(err)
					return
				}
			}
			go waiter.Lock(ctx, fmt.Sprintf("held/%d/0", s)) // fails when the test ends
		})
	}
	filling.Wait()
}

// pairsPerSecond measures for one refresh interval, in which each page sends the requests once.
func (c *cluster) pairsPerSecond(requests []string) float64 {
	ctx := c.t.Context()
	interval, cancel := context.WithTimeout(ctx, refresh)
	defer cancel()
	var running sync.WaitGroup
	for page := range pages {
		for _, url := range requests {
			running.Go(func() {
				time.Sleep(refresh * time.Duration(page) / pages)
				c.fetch(url)
			})
		}
	}
	var pairs atomic.Int64
	for caller := range callers {
		running.Go(func() {
			for name := fmt.Sprint("pair/", caller); interval.Err() == nil; pairs.Add(1) {
				lock, err := c.client.Lock(ctx, name)
				if err == nil {
					err = lock.Unlock(ctx)
				}
				if err != nil {
					c.t.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
	return float64(pairs.Load()) / refresh.Seconds()
}

func (c *cluster) fetch(url string) {
	got, err := http.Get(url)
	if err != nil {
		c.t.Error(err)
		return
	}
	defer got.Body.Close()
	if _, err := io.Copy(io.Discard, got.Body); err != nil || got.StatusCode != http.StatusOK {
		c.t.Errorf("%s: %s, %v", url, got.Status, err)
	}
}
