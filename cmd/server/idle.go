package main

import (
	"context"
	"log/slog"
	"time"

	"dlm/grpcserver"
)

// lingering holds --linger and --linger-for: whether a server that was removed from its cluster stays
// idle instead of exiting, and for how long.
type lingering struct {
	enabled bool
	limit   time.Duration // 0 means until it is stopped
}

// wait returns nil when ctx ends, and grpcserver.ErrRestart at the limit.
func (l lingering) wait(ctx context.Context, logger *slog.Logger) error {
	logger.Warn("this member was removed, and stays idle until it is stopped; " +
		"if it is started again, it rejoins as a new member")
	var limit <-chan time.Time
	if l.limit > 0 {
		limit = time.After(l.limit)
	}
	select {
	case <-ctx.Done():
		return nil
	case <-limit:
		logger.Warn("nobody has stopped this removed member within --linger-for, so it rejoins")
		return grpcserver.ErrRestart
	}
}

// idle serves only the admin pages, so that a liveness probe passes and a readiness probe fails.
func idle(ctx context.Context, o grpcserver.Options, adminOn string, logger *slog.Logger) error {
	if adminOn != "" {
		l, err := listen(ctx, "--admin", adminOn)
		if err != nil {
			return err
		}
		logger.Info("serving metrics, health and profiles", "address", l.Addr().String())
		defer grpcserver.NewAdmin(o).Serve(l, logger)()
	}
	logger.Warn("idle for maintenance: this server does not serve until it is started without --idle")
	<-ctx.Done()
	return nil
}
