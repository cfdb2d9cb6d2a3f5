package web

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A watch is a stream of server-sent events, which a browser's EventSource reads, and so does `curl -N`. Each has the log position up to which
// all is told as its id, but for those of a list that goes on: whoever connects again says it, and is told what was missed.

// watchSilent is how long nothing is sent at most. A line without meaning then shows that the connection lives.
const watchSilent = 15 * time.Second

type watchIn struct {
	Prefix string `json:"prefix" doc:"Watch only locks with this prefix."`
	Lock   string `json:"lock" doc:"Watch only the lock with this name."`
}

// watchEvent is what the data of each event is.
type watchEvent struct {
	Anew  bool       `json:"anew,omitempty" doc:"True if a complete listing starts with this event. Discard all earlier state."`
	Locks []lockInfo `json:"locks" doc:"Locks that changed. A free lock has no holders and no waiters."`
}

type watching struct {
	h     *Handler
	watch *dlmv1.WatchLocks
	first *dlmv1.ReadAnswer
	to    http.ResponseWriter
}

func (h *Handler) watch(c *call, in *watchIn) (*watching, error) {
	w := &watching{h: h, watch: &dlmv1.WatchLocks{Prefix: in.Prefix, Lock: in.Lock}}
	if last := c.http.Header.Get("Last-Event-ID"); last != "" {
		after, err := strconv.ParseUint(last, 10, 64)
		if err != nil {
			return nil, invalid("invalid Last-Event-ID: %.40q", last)
		}
		w.watch.After = after
	}
	var err error
	w.first, err = w.news(c) // what is wrong with the request is told as for any other
	return w, err
}

func (w *watching) contentType() string { return "text/event-stream" }

func (w *watching) respond(c *call, to http.ResponseWriter) {
	to.Header().Set("Content-Type", w.contentType())
	w.to = to
	for a, err := w.first, error(nil); err == nil && c.Err() == nil; a, err = w.news(c) {
		if err := w.tell(c, a); err != nil {
			return // the caller connects again
		}
	}
}

// news is the next answer, nil if there is none for some time.
func (w *watching) news(c *call) (*dlmv1.ReadAnswer, error) {
	ctx, cancel := context.WithTimeout(c, watchSilent)
	defer cancel()
	a, err := w.h.Calls.Query(ctx, &dlmv1.Read{Op: &dlmv1.Read_WatchLocks{WatchLocks: w.watch}})
	if err != nil && ctx.Err() != nil && c.Err() == nil {
		return nil, nil
	}
	if err == nil {
		w.watch.After = a.GetResume()
	}
	return a, err
}

func (w *watching) tell(c *call, a *dlmv1.ReadAnswer) error {
	if a == nil {
		return w.send(c, ":\n\n")
	}
	if a.GetAnew() && w.watch.GetLock() == "" {
		return w.tellAll(c, a.GetResume())
	}
	return w.event(c, a.GetLocks(), a.GetStamp(), a.GetAnew(), a.GetResume())
}

// tellAll lists the locks that there are, a page for each event. What changes meanwhile is told again by the watch.
func (w *watching) tellAll(c *call, resume uint64) error {
	list := &dlmv1.ListLocks{Prefix: w.watch.GetPrefix(), Limit: scanPage}
	for anew := true; ; anew = false {
		a, err := w.h.Calls.Query(c, &dlmv1.Read{Op: &dlmv1.Read_ListLocks{ListLocks: list}})
		if err != nil {
			return err
		}
		locks, id := a.GetLocks(), resume
		more := a.GetMore() && len(locks) > 0
		if more {
			list.After, id = locks[len(locks)-1].GetLock(), 0
		}
		if err := w.event(c, locks, a.GetStamp(), anew, id); err != nil || !more {
			return err
		}
	}
}

func (w *watching) event(c *call, locks []*dlmv1.LockInfo, stamp uint64, anew bool, id uint64) error {
	e := watchEvent{Anew: anew, Locks: []lockInfo{}}
	for _, l := range locks {
		e.Locks = append(e.Locks, lockOf(l, stamp))
	}
	b, err := json.Marshal(e)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("data: %s\n\n", b)
	if id != 0 {
		text = fmt.Sprintf("id: %d\n%s", id, text)
	}
	return w.send(c, text)
}

func (w *watching) send(c *call, text string) error {
	_ = c.answer.SetWriteDeadline(time.Now().Add(transferTime))
	if _, err := w.to.Write([]byte(text)); err != nil {
		return err
	}
	return c.answer.Flush()
}
