package wholecluster

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"
)

// mishap is what happens to one HTTP request on its way.
type mishap string

const (
	noMishap      mishap = ""
	requestLost   mishap = "request lost"
	requestLate   mishap = "request delayed"
	requestCopied mishap = "request duplicated" // the copy may come much later, and at another member
	answerLost    mishap = "response lost"
	answerLate    mishap = "response delayed"
	// abandoned is a proxy that gives up on a request, and keeps its connection to the server open.
	abandoned mishap = "request abandoned"
)

var mishaps = []mishap{requestLost, requestLate, requestCopied, requestCopied, answerLost, answerLost, answerLate, abandoned}

// response is what came back for one copy of a request. Its status is 0 if nothing did.
type response struct {
	status int
	sent   time.Time // when the caller handed the request over

	Reason   string `json:"reason"`
	Message  string `json:"message"`
	Session  string `json:"session"`
	Token    uint64 `json:"token"`
	Sequence uint64 `json:"sequence"`
	HeldMS   int64  `json:"held_ms"`
	Offset   uint64 `json:"offset"`
	Also     []struct {
		Token uint64 `json:"token"`
	} `json:"also"`
	Lost []struct{} `json:"lost"`
}

// tookEffect reports whether the request has succeeded. A renewal does so although locks are lost.
func (r response) tookEffect() bool { return r.status == http.StatusOK || r.Reason == "locks_lost" }

// decided reports whether repeating the request is pointless.
func (r response) decided() bool {
	return r.status != 0 && r.status != http.StatusServiceUnavailable && r.status != http.StatusAccepted
}

func (r response) heldUntil() time.Time {
	return r.sent.Add(time.Duration(r.HeldMS) * time.Millisecond)
}

// courier carries HTTP requests to randomly chosen members, as unreliable proxies would. It is safe
// for concurrent use.
type courier struct {
	w       *world
	client  *http.Client
	percent int           // of the requests that have a mishap
	delay   time.Duration // the longest

	mu     sync.Mutex
	rng    *rand.Rand
	counts map[mishap]int
}

func (w *world) newCourier(percent int, delay time.Duration) *courier {
	transport := &http.Transport{DialContext: w.socketsOn(w.appHost).DialContext, MaxIdleConnsPerHost: 16}
	context.AfterFunc(w.ctx, transport.CloseIdleConnections)
	return &courier{
		w: w, client: &http.Client{Transport: transport}, percent: percent, delay: delay,
		rng: rand.New(rand.NewPCG(w.rng.Uint64(), 0)), counts: map[mishap]int{},
	}
}

// draw picks what happens to a request. Short delays are as likely as long ones.
func (c *courier) draw(mishapsAllowed bool) (m mishap, delay time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if mishapsAllowed && !c.w.planEnded.Load() && c.rng.IntN(100) < c.percent {
		m = mishaps[c.rng.IntN(len(mishaps))]
		c.counts[m]++
	}
	return m, time.Duration(c.rng.Int64N(int64(c.delay >> (3 * c.rng.IntN(3)))))
}

func (c *courier) member() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	addresses := c.w.listed.Load().addresses
	return addresses[c.rng.IntN(len(addresses))]
}

// post sends a request once, and waits at most for patience. witness gets every response that a
// server gave, also those that never reach the caller.
func (c *courier) post(path string, body map[string]any, patience time.Duration, mishapsAllowed bool, witness func(response)) response {
	data, err := json.Marshal(body)
	if err != nil {
		panic(err)
	}
	sent, arrived := time.Now(), make(chan response, 1)
	carry := func(before, stays, after time.Duration, to chan<- response) {
		c.w.running.Go(func() {
			_ = sleep(c.w.ctx, before)
			ctx, cancel := context.WithTimeout(c.w.ctx, stays)
			defer cancel()
			r := response{sent: sent}
			text, status := c.exchange(ctx, http.MethodPost, path, data)
			if json.Unmarshal(text, &r) == nil {
				r.status = status
			}
			witness(r)
			if _ = sleep(c.w.ctx, after); to != nil {
				to <- r
			}
		})
	}
	m, delay := c.draw(mishapsAllowed)
	switch m {
	case noMishap:
		carry(0, patience, 0, arrived)
	case requestLost:
		patience = min(patience, delay)
	case requestLate:
		carry(delay, patience, 0, arrived)
	case requestCopied:
		carry(0, patience, 0, arrived)
		carry(delay, patience, 0, nil)
	case answerLost:
		lost := make(chan response, 1)
		carry(0, patience, 0, lost)
		c.await(lost, patience)
		return response{}
	case answerLate:
		carry(0, patience, delay, arrived)
	case abandoned:
		carry(0, patience, 0, nil)
		patience = min(patience, delay)
	}
	return c.await(arrived, patience)
}

func (c *courier) await(arrived <-chan response, patience time.Duration) (r response) {
	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	select {
	case r = <-arrived:
	case <-timeout.C:
	case <-c.w.ctx.Done():
	}
	return r
}

// get reads without mishaps, and reports whether it succeeded.
func (c *courier) get(ctx context.Context, path string) ([]byte, bool) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	text, status := c.exchange(ctx, http.MethodGet, path, nil)
	return text, status == http.StatusOK
}

// exchange returns status 0 if no whole response came.
func (c *courier) exchange(ctx context.Context, method, path string, body []byte) (text []byte, status int) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+c.member()+"/v1/"+path, bytes.NewReader(body))
	if err != nil {
		panic(err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := c.client.Do(req)
	if err != nil {
		return nil, 0
	}
	defer resp.Body.Close()
	if text, err = io.ReadAll(resp.Body); err != nil {
		return nil, 0
	}
	return text, resp.StatusCode
}
