package conformance

// The scenarios of this file read, list and delete files, and append to them concurrently.

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

var (
	appendRequest = proxy.Message{Kind: proxy.Append}
	appendAnswer  = proxy.Message{Kind: proxy.Append, Answer: true, OK: true}
)

func (a *actor) beginRead(file string) *call {
	return a.process.send(protocol.Command{Op: "read", Client: a.id, File: a.run.prefix + file})
}

func (a *actor) requireContent(file, want string) {
	got := a.beginRead(file).ok().Value
	a.run.require(got == want, oneFile, "%s read %d bytes %.80q, want %d bytes %.80q", a.name, len(got), got, len(want), want)
}

func (a *actor) requireFiles(prefix string, want ...string) {
	got := a.process.send(protocol.Command{Op: "list", Client: a.id, Text: a.run.prefix + prefix}).ok().Files
	ok := slices.Equal(got, a.run.prefixed(want))
	a.run.require(ok, result, "%s lists %d files %.10q, want %d", a.name, len(got), got[:min(len(got), 10)], len(want))
}

// onFile sends a command for a file that the ledger does not know.
func (h *hold) onFile(op, file, text string) *call {
	return h.actor.process.send(protocol.Command{Op: op, Hold: h.id, File: h.actor.run.prefix + file, Text: text})
}

// files appends to, reads, lists and deletes files. A revoked holder must not delete one.
func files(r *run) {
	const odd = "dir/a b%2F?#;+&=ü" // must survive a path and a query
	a := r.join(r.library).actors(2)
	h, reader := a[0].acquire(theLock), a[1]
	reader.beginRead(odd).expect(protocol.NotFound)
	reader.requireFiles("")
	for _, file := range []string{"other", odd, "dir/z", odd} {
		h.onFile("append", file, "ü\n").ok()
	}
	reader.requireContent(odd, "ü\nü\n")
	reader.requireFiles("dir/", odd, "dir/z")
	reader.requireFiles(odd, odd)

	h.onFile("delete", odd, "").ok()
	h.onFile("delete", odd, "").expect(protocol.NotFound)
	reader.beginRead(odd).expect(protocol.NotFound)
	reader.requireFiles("", "dir/z", "other")

	signal := h.send("lost")
	r.revoke(h)
	h.onFile("delete", "other", "").expect(protocol.Lost)
	reader.requireContent("other", "ü\n")
	h.send("release").expect(protocol.Lost)
	signal.ok()
}

// writer returns a lock of the runner's own client, for files that are too large or too many for a driver.
func (r *run) writer(lock string) *client.Lock {
	ctx, cancel := r.bounded(harness)
	defer cancel()
	l, err := r.cluster.admin.Lock(ctx, r.prefix+lock)
	r.must(harness, err)
	return l
}

// writeLarge creates a file of several pages, whose lines all differ, and returns its content.
func (r *run) writeLarge(l *client.Lock, file, word string) string {
	var content strings.Builder
	for content.Len() < 3<<18 {
		fmt.Fprintf(&content, "%s %060d\n", word, content.Len())
	}
	for piece := range slices.Chunk([]byte(content.String()), 1<<19) {
		_, err := l.Append(r.ctx, r.prefix+file, piece)
		r.must(harness, err)
	}
	return content.String()
}

// interruptRead begins a read, and returns when it has got a part of the file and waits for the rest.
func (a *actor) interruptRead(file string) (read *call, resume func()) {
	resumed, answered := make(chan struct{}), false
	a.inject(func(m proxy.Message) proxy.Fate {
		switch {
		case m.Kind != proxy.Read:
		case !m.Answer && answered:
			return proxy.Fate{Fault: proxy.Delay, Until: resumed}
		case m.Answer:
			answered = true
			if a.process.library.has(speaksHTTP) { // one response may have all pages
				return proxy.Fate{Fault: proxy.Cut}
			}
		}
		return proxy.Fate{}
	})
	read = a.beginRead(file)
	a.run.until(progress, func() string {
		a.run.require(len(read.replies) == 0, oneFile, "the read of %s has ended in the middle of the file", a.name)
		return unless(!a.proxy.Settled(), "%s does not ask for the rest of the file", a.name)
	})
	return read, func() {
		a.proxy.SetRule(nil)
		close(resumed)
	}
}

// largeFile has a driver of its own, in which no other reply can interrupt a long one.
func largeFile(r *run) {
	a, l := r.start(r.library).actor("reader", forever), r.writer("writer")
	r.underWay()
	old := r.writeLarge(l, "large", "old")
	read, resume := a.interruptRead("large")
	resume()
	r.require(read.ok().Value == old, oneFile, "%s has resumed a read wrongly", a.name)

	read, resume = a.interruptRead("large")
	r.must(harness, l.Delete(r.ctx, r.prefix+"large"))
	replacement := r.writeLarge(l, "large", "new")
	resume()
	got := read.expect("", protocol.NotFound)
	r.require(got.Error != "" || got.Value == old || got.Value == replacement, oneFile, "%s has read parts of two files", a.name)
	a.requireContent("large", replacement)
	r.must(harness, l.Delete(r.ctx, r.prefix+"large"))
	r.must(harness, l.Unlock(r.ctx))
}

// manyFiles lists more files than the longest page has.
func manyFiles(r *run) {
	r.ownCluster(clusterSpec{program: r.server, size: 1})
	r.underWay()
	l := r.writer("writer")
	var names []string
	for i := range 1001 {
		names = append(names, fmt.Sprintf("%04d +;&", i))
	}
	for some := range slices.Chunk(names, 200) {
		together(r, some, func(name string) {
			_, err := l.Append(r.ctx, r.prefix+name, []byte("x"))
			r.must(harness, err)
		})
	}
	r.must(harness, l.Unlock(r.ctx))
	together(r, r.withCalls(r.libraries), func(l *library) { r.start(l).actor("reader", forever).requireFiles("", names...) })
}

// beginAppends begins n appends to the lock's file at once. The returned function expects one of the
// errors, and checks the order. The ledger checks later that each append is at its offset.
func (h *hold) beginAppends(n, size int) (await func(...protocol.Error)) {
	c, check := h.sendAppends("appends", n, size)
	return func(errors ...protocol.Error) {
		if got := c.expect(errors...); got.Error == "" {
			check(got.Offsets)
		}
	}
}

// releaseBehindAppends releases the lock while n appends are pending. Only a lease that has ended may
// fail them.
func (h *hold) releaseBehindAppends(n int) {
	c, check := h.sendAppends("finish", n, 0)
	h.ending = c
	got := c.expect("", protocol.Lost)
	if got.Error != "" || slices.Contains([]string{"lease_expired", "session_expired", "session_ended"}, got.Value) {
		return
	}
	h.actor.run.require(got.Value == "", ordered, "the release of %s has failed an append: %s", h.actor.name, got.Value)
	check(got.Offsets)
}

func (h *hold) sendAppends(op string, n, size int) (_ *call, check func(offsets []uint64)) {
	a, r := h.actor, h.actor.run
	command := protocol.Command{Op: op, Hold: h.id, File: h.grant.Lock + ".log"}
	var acked []func(offset uint64)
	for i := range n {
		write := r.ledger.Try(command.File, h.grant.token, a.name, size+i%7)
		command.Texts, acked = append(command.Texts, write.Line), append(acked, write.Acked)
	}
	return a.process.send(command), func(offsets []uint64) {
		r.require(len(offsets) == n, result, "%d appends of %s have %d offsets", n, a.name, len(offsets))
		r.require(slices.IsSorted(offsets), ordered, "the appends of %s are at %v", a.name, offsets)
		for i, offset := range offsets {
			acked[i](offset)
		}
		h.appended = true
	}
}

// requireLog reads the lock's file through the library, while nobody appends to it.
func (h *hold) requireLog() {
	content := h.actor.beginRead(h.lock + ".log").ok().Value
	_, err := h.actor.run.ledger.CheckFile(h.grant.Lock+".log", []byte(content))
	h.actor.run.must(exactlyOnce, err)
}

// concurrentAppends makes 20 appends at once under one lock.
func concurrentAppends(r *run) {
	h := r.join(r.library).actor("holder", forever).acquire(theLock)
	h.beginAppends(20, 0)("")
	if r.library.has(hasFiles) {
		h.requireLog()
	}
	h.finish()
}

// appendsShare slows the round trips down, so that the appends have seconds to gather.
func appendsShare(r *run) {
	const appends, most = 128, 32
	a := r.join(r.library).actor("holder", forever)
	h := a.acquire(theLock)
	a.inject(proxy.First(most, appendRequest, proxy.Fate{Fault: proxy.Delay, After: 150 * time.Millisecond}))
	h.beginAppends(appends, 0)("")
	trips := a.proxy.Seen(appendRequest)
	r.require(trips <= most, result, "%d concurrent appends took %d requests", appends, trips)
	h.finish()
}

// appendsUnderFaults gives each fault to the first requests or answers, with a client for each case.
func appendsUnderFaults(r *run) {
	type cell struct {
		message proxy.Message
		fault   proxy.Fault
	}
	cells := []cell{{appendRequest, proxy.Refuse}}
	for _, fault := range proxy.Faults {
		cells = append(cells, cell{appendRequest, fault}, cell{appendAnswer, fault})
	}
	p := r.join(r.library)
	together(r, cells, func(c cell) {
		name := fmt.Sprint(c.fault, "-", c.message.Answer)
		a := p.actor(name, forever)
		h := a.acquire(request{Lock: name})
		// The first append may travel alone, so the fault also hits the next exchange.
		a.inject(proxy.Spaced(proxy.First(2, c.message, proxy.Fate{Fault: c.fault, After: 300 * time.Millisecond})))
		h.beginAppends(16, 0)("")
		a.untilInjected(1)
		a.settle()
		h.finish()
	})
}

// appendsAtTheLimit has appends that fit only one by one, and one that does not fit at all.
func appendsAtTheLimit(r *run) {
	const limit = 256
	r.ownCluster(clusterSpec{program: r.server, size: 1})
	r.must(harness, r.cluster.admin.SetLimits(r.ctx, &dlmv1.Limits{AppendBytes: limit}))
	together(r, r.withCalls(r.librariesWith(ordersWrites)), func(l *library) {
		h := r.join(l).actor("holder", forever).acquire(request{Lock: l.name})
		h.beginAppends(16, limit/2)("")
		texts := []string{"a", "b", strings.Repeat("x", limit+1), "c"}
		h.actor.process.send(protocol.Command{Op: "appends", Hold: h.id, File: r.prefix + l.name, Texts: texts}).expect(protocol.Invalid)
		h.onFile("append", l.name, "d").ok()
		h.actor.requireContent(l.name, "abcd")
		h.finish()
	})
}

// filesInFailover kills the leader in the middle of a read, and after it has logged appends whose
// answers are lost.
func filesInFailover(r *run) {
	r.ownCluster(clusterSpec{program: r.server, size: 3})
	r.underWay()
	leader, writer := r.findLeader(), r.writer("writer")
	content := r.writeLarge(writer, "large", "old")
	r.must(harness, writer.Unlock(r.ctx))
	libraries := r.withCalls(r.libraries)
	ready, killed := make(chan struct{}, len(libraries)), make(chan struct{})
	await := func(c chan struct{}) {
		select {
		case <-c:
		case <-r.ctx.Done():
			r.must(harness, r.ctx.Err())
		}
	}
	scripts := []func(){func() {
		for range libraries {
			await(ready)
		}
		r.must(harness, r.cluster.Signal(leader, syscall.SIGKILL))
		close(killed)
	}}
	for _, l := range libraries {
		scripts = append(scripts, func() {
			reader := r.start(l).actorFor(r.membersFrom(leader), "reader", forever)
			a := r.join(l).actorFor(r.membersFrom(leader), "holder", forever)
			h := a.acquire(request{Lock: l.name})
			read, resume := reader.interruptRead("large")
			a.inject(proxy.Every(appendAnswer, proxy.Fate{Fault: proxy.Drop}))
			appended := h.beginAppends(16, 0)
			a.untilInjected(1)
			ready <- struct{}{}
			await(killed)
			a.heal()
			resume()
			appended("")
			r.require(read.ok().Value == content, oneFile, "%s has resumed a read wrongly", reader.name)
			h.finish()
		})
	}
	together(r, scripts, func(script func()) { script() })
}
