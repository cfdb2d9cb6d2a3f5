package wholecluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync"

	"dlm/client"
)

// startFileReaders starts two clients that read the rotated file slowly, so that it is often
// replaced between two pages.
func (w *world) startFileReaders(step) {
	w.calm()
	list := w.listed.Load()
	c := w.dial(w.opsHost, list.addresses...)
	inGo := w.newWorker("Go reader")
	w.running.Go(func() {
		defer c.Leave()
		w.readRepeatedly(inGo, func(ctx context.Context) (io.ReadCloser, error) {
			return io.NopCloser(c.File(ctx, rotated)), nil
		})
	})
	overHTTP := w.newWorker("HTTP reader")
	h := w.newHTTPCaller(w.fleet[0])
	w.running.Go(func() {
		defer h.client.CloseIdleConnections()
		w.readRepeatedly(overHTTP, func(ctx context.Context) (io.ReadCloser, error) {
			return h.get(ctx, "http://"+list.addresses[overHTTP.rng.IntN(len(list.addresses))]+"/v1/files/"+rotated)
		})
	})
}

func (h httpCaller) get(ctx context.Context, url string) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := h.client.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		_ = resp.Body.Close()
		return nil, fmt.Errorf("status %d", resp.StatusCode)
	}
	return resp.Body, nil
}

// readRepeatedly requires that each read fails or returns one file.
func (w *world) readRepeatedly(k *worker, open func(context.Context) (io.ReadCloser, error)) {
	for ; w.ctx.Err() == nil; k.think(w.ctx, 3*sec) {
		if !w.catalog.rotating.Load() {
			continue
		}
		data, err := w.readSlowly(k, open)
		if err != nil {
			continue
		}
		if err := checkOneFile(data); err != nil {
			w.ledger.fail("a read mixes files: %s: %v", k.name, err)
		}
	}
}

func (w *world) readSlowly(k *worker, open func(context.Context) (io.ReadCloser, error)) ([]byte, error) {
	ctx, cancel := context.WithTimeout(w.ctx, 10*sec)
	defer cancel()
	r, err := open(ctx)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	var data bytes.Buffer
	if _, err := io.CopyN(&data, r, 8); err != nil {
		return nil, err
	}
	k.think(ctx, 2*sec)
	_, err = io.Copy(&data, r)
	return data.Bytes(), err
}

// checkFiles makes each member on which the files fit the leader, because only a leader serves reads.
func (w *world) checkFiles(step) {
	w.awaitRecovery()
	w.withWriter(true, func(*writer) {})
	for _, m := range w.fleet {
		if w.fits(m) {
			w.await(func() error { return w.checkFilesOn(m) })
			w.count("storage: members whose files were read")
		}
	}
}

func (w *world) checkFilesOn(m *machine) error {
	id, err := strconv.ParseUint(m.dir.id.member, 16, 64)
	if err != nil {
		return err
	}
	return w.askFor(progressLimit/2, w.fleet, func(ctx context.Context, c *client.Client) error {
		st, err := c.Status(ctx)
		if err != nil {
			return err
		}
		if st.GetMemberId() != id {
			err := c.TransferLead(ctx, st.GetMemberId(), id, "the operator")
			return errors.Join(fmt.Errorf("%s does not lead yet", m.name), err)
		}
		for files := range slices.Chunk(w.catalog.all(), readsAtOnce) {
			data, errs := make([][]byte, len(files)), make([]error, len(files))
			var reads sync.WaitGroup
			for i, f := range files {
				reads.Go(func() { data[i], errs[i] = c.ReadFile(ctx, f.name) })
			}
			reads.Wait()
			for i, f := range files {
				if errs[i] != nil {
					return errs[i]
				}
				if !bytes.Equal(data[i], f.content(0, f.acked)) {
					w.ledger.fail("wrong contents: %s on %s differs from what was appended", f.name, m.name)
				}
			}
		}
		return nil
	})
}

// readsAtOnce keeps the check within its time. A read takes two round trips, so at the longest RTT
// only a hundred files could be read in turn.
const readsAtOnce = 4
