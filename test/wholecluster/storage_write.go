package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"dlm/client"
)

const (
	// refusalLimit is how long appends may be refused while a quorum has room. It allows for a
	// transfer of leadership, and for a member's recovery.
	refusalLimit = 15 * sec
	// rotated is the name that the rotation uses again and again.
	rotated = "rotated"
)

var namesMemberAndResource = regexp.MustCompile(`\bm\d\b.*(bytes|inodes)`)

// writer appends and deletes under one lock. After a request with an unknown outcome it takes the
// lock again, which fences that request.
type writer struct {
	*world
	client *client.Client
	lock   *client.Lock
	// judged: no fault is active, so every request has to be answered.
	judged bool
}

func (w *world) withWriter(judged bool, f func(*writer)) {
	k := &writer{world: w, client: w.dial(w.opsHost, w.listed.Load().addresses...), judged: judged}
	defer k.client.Leave()
	k.relock()
	f(k)
	k.unlock()
}

func (k *writer) unlock() {
	if k.lock != nil {
		_ = k.call(k.lockLimit(), k.lock.Session().Close)
	}
	k.lock = nil
}

// relock takes the lock anew, and learns what has become of the requests without a response.
func (k *writer) relock() {
	k.await(func() error {
		k.unlock()
		return k.call(2*holderTTL, func(ctx context.Context) error {
			s, err := k.client.OpenSession(ctx, client.WithTTL(holderTTL))
			if err == nil {
				k.lock, err = s.Lock(ctx, "files")
			}
			if err != nil {
				_ = sleep(ctx, sec)
				return err
			}
			return k.reconcile(ctx)
		})
	})
}

func (k *writer) reconcile(ctx context.Context) error {
	lengths := map[string]int64{}
	for info, err := range k.client.Files(ctx, "") {
		if err != nil {
			return err
		}
		lengths[info.GetFile()] = int64(info.GetLength())
	}
	for _, f := range k.catalog.all() {
		length, exists := lengths[f.name]
		if length < f.acked || length > f.sent {
			k.ledger.fail("wrong length: %s has %d bytes, of %d acknowledged and %d sent", f.name, length, f.acked, f.sent)
		}
		f.acked, f.sent = length, length
		k.catalog.update(f)
		if !exists {
			k.catalog.remove(f.name)
		}
	}
	return nil
}

// appendFiles writes until appends are refused, or until more is written than any disk holds.
func (w *world) appendFiles(v variant, judged bool) {
	w.withWriter(judged, func(k *writer) {
		switch v {
		case largeFiles:
			k.repeat(24, func(i int) error { return k.extend(fmt.Sprint("large-", w.rng.IntN(3)), 192*kib) })
		case smallFiles:
			k.repeat(80, func(i int) error { return k.extend(fmt.Sprint("small-", w.rng.Uint32()), 104) })
		case rotation:
			w.catalog.rotating.Store(true)
			defer w.catalog.rotating.Store(false)
			size := []int64{96 * kib, 320 * kib, 320 * kib}[w.rng.IntN(3)] // a page has 256 KiB
			k.repeat(10, func(int) error {
				k.delete(rotated)
				defer w.pause(time.Duration(w.rng.Int64N(int64(sec))))
				return k.extend(rotated, size)
			})
		}
	})
}

// repeat calls write so many times, or until it is refused.
func (k *writer) repeat(times int, write func(i int) error) {
	for i := range times {
		if err := write(i); errors.Is(err, client.ErrDiskFull) {
			k.count("storage: steps that end with a refusal")
			return
		}
	}
}

// extend adds bytes to a file, in appends of up to an eighth of a segment.
func (k *writer) extend(name string, bytes int64) error {
	f := k.catalog.file(name)
	f.sent += bytes
	k.catalog.update(f)
	var err error
	for refusedSince := time.Now(); f.acked < f.sent; {
		before := f.acked
		err = k.call(time.Hour, func(ctx context.Context) error { return k.appendRest(ctx, &f) })
		k.catalog.update(f)
		if err == nil {
			return nil
		}
		if f.acked > before {
			refusedSince = time.Now()
		}
		if !k.judged || !k.mayRetry(err, refusedSince) {
			break
		}
		k.relock()
		want := f.sent
		f = k.catalog.file(name)
		f.sent = want
		k.catalog.update(f)
	}
	if err != nil {
		k.relock()
	}
	return err
}

func (k *writer) appendRest(ctx context.Context, f *storedFile) error {
	for f.acked < f.sent {
		data := f.content(f.acked, min(f.sent-f.acked, storageSegment/8))
		ctx, cancel := context.WithTimeout(ctx, k.lockLimit())
		_, err := k.lock.Append(ctx, f.name, data)
		cancel()
		if err != nil {
			return err
		}
		f.acked += int64(len(data))
	}
	return nil
}

// mayRetry judges an append that has failed while no fault was active. It reports whether the
// refusal has to end by itself.
func (k *writer) mayRetry(err error, refusedSince time.Time) bool {
	if !errors.Is(err, client.ErrDiskFull) {
		k.pause(k.lockLimit()) // if locks have stopped too, that is the more telling failure
		k.ledger.fail("an append is neither stored nor refused: %v", err)
		return false
	}
	if !k.quorumFits() {
		if !namesMemberAndResource.MatchString(err.Error()) {
			k.ledger.fail("a refusal does not name the member and the resource: %v", err)
		}
		return false
	}
	if time.Since(refusedSince) > refusalLimit {
		k.ledger.fail("needless refusal: the files fit on a quorum: %v", err)
	}
	return true
}

// quorumFits reports whether a quorum is running and has room for the files.
func (w *world) quorumFits() bool {
	excluded := func(m *machine) bool { return m.process == nil || !w.fits(m) }
	return len(slices.DeleteFunc(slices.Clone(w.fleet), excluded)) > len(w.fleet)/2
}

// delete deletes a file, if it exists.
func (k *writer) delete(name string) {
	for slices.ContainsFunc(k.catalog.all(), func(f storedFile) bool { return f.name == name }) {
		f := k.catalog.file(name)
		f.acked = 0
		k.catalog.update(f)
		err := k.call(k.lockLimit(), func(ctx context.Context) error { return k.lock.Delete(ctx, name) })
		if err == nil {
			k.catalog.remove(name)
			return
		}
		if k.judged {
			k.ledger.fail("appends stop a delete: %v", err)
		}
		k.relock()
	}
}

// deleteFiles deletes the oldest files. The members must then recover by themselves.
func (w *world) deleteFiles(s step) {
	judged := len(s.faults) == 0
	if judged {
		w.awaitRecovery()
	}
	w.inject(s)
	files := w.catalog.all()
	if s.variant == halfFiles {
		files = files[:(len(files)+1)/2]
	}
	w.withWriter(judged, func(k *writer) {
		for _, f := range files {
			k.delete(f.name)
		}
	})
	w.awaitRecovery()
}
