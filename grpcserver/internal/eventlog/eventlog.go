// Package eventlog logs the events of locks and sessions, so that they can be followed by name, token or
// session. Ordinary events have the level debug, and losses the level info. Administrative actions have
// the level warn, and an attribute named "audit".
package eventlog

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// Write logs the events of one entry.
func Write(log *slog.Logger, stamp uint64, events []core.Event) {
	for i := range events {
		if e := &events[i]; log.Enabled(context.Background(), level(e)) {
			write(log, stamp, e)
		}
	}
}

func level(e *core.Event) slog.Level {
	switch {
	case e.By != 0:
		return slog.LevelWarn
	case e.Kind == core.EventLost || e.Kind == core.EventTakenOver || e.Kind == core.EventEnded && e.Reason != dlmv1.Reason_REASON_SESSION_CLOSED:
		return slog.LevelInfo
	}
	return slog.LevelDebug
}

// messages are the texts of the log lines.
var messages = map[core.EventKind]string{
	core.EventOpened:       "session opened",
	core.EventTakenOver:    "session taken over by another instance",
	core.EventEnded:        "session ended",
	core.EventQueued:       "waiting",
	core.EventGaveUp:       "stopped waiting",
	core.EventGranted:      "granted",
	core.EventReleased:     "released",
	core.EventLost:         "lost",
	core.EventUnblocked:    "revoked hold ended",
	core.EventKeepOver:     "minimum hold time ended",
	core.EventRevoked:      "session revoked",
	core.EventRevalued:     "value changed",
	core.EventDelayOver:    "lock-delay ended",
	core.EventRights:       "permissions replaced",
	core.EventPool:         "pool changed",
	core.EventLimits:       "limits changed",
	core.EventTokenAdded:   "access token added",
	core.EventTokenRevoked: "access token revoked",
}

// audits gives the value of the "audit" attribute for each administrative event. The default is
// "revoke".
var audits = map[core.EventKind]string{
	core.EventRights: "rights", core.EventLimits: "limits", core.EventTokenAdded: "token", core.EventTokenRevoked: "token",
	core.EventPool: "pool",
}

func write(log *slog.Logger, stamp uint64, e *core.Event) {
	attrs := make([]slog.Attr, 0, 8)
	if e.By != 0 {
		attrs = append(attrs, slog.String("audit", cmp.Or(audits[e.Kind], "revoke")), slog.String("by", e.ByLabel), slog.Uint64("by_session", e.By))
		if e.ByWho != "" {
			attrs = append(attrs, slog.String("by_who", e.ByWho))
		}
	}
	if e.Hash != "" {
		attrs = append(attrs, slog.String("client", e.Who), slog.String("client_hash", e.Hash))
	}
	if e.Kind == core.EventPool {
		attrs = append(attrs, slog.String("pool", e.Lock))
	} else if e.Lock != "" {
		mode := "exclusive"
		if e.Shared {
			mode = "shared"
		}
		attrs = append(attrs, slog.String("lock", e.Lock), slog.String("mode", mode))
	}
	if e.Token != 0 {
		attrs = append(attrs, slog.Uint64("token", e.Token))
	}
	if e.Session != 0 {
		attrs = append(attrs, slog.Uint64("session", e.Session))
	}
	if e.Reason != 0 {
		attrs = append(attrs, slog.String("reason", ReasonName(e.Reason)))
	}
	if e.Why != "" {
		key := "why"
		if e.Kind == core.EventOpened {
			key = "label"
		}
		attrs = append(attrs, slog.String(key, e.Why))
	}
	if e.Kind == core.EventLost {
		held := time.Duration(stamp - min(e.Since, stamp)).Round(time.Millisecond)
		attrs = append(attrs, slog.String("holder", e.Label), slog.String("held", held.String()))
	}
	if e.GivenUp {
		attrs = append(attrs, slog.Bool("given_up", true))
	}
	log.LogAttrs(context.Background(), level(e), messages[e.Kind], attrs...)
}

// ReasonName returns a reason as log lines and metrics spell it: session_expired.
func ReasonName(r dlmv1.Reason) string {
	return strings.ToLower(strings.TrimPrefix(r.String(), "REASON_"))
}
