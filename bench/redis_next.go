package main

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"

	"dlm/bench/side"
)

// redisNext sends each release with the next acquire, however late that comes. No application could
// use it, because a lock stays held while its client is idle. It shows the limit of what Redis can do.
func redisNext(s *side.Service) side.Peer {
	return side.Peer{
		Name:    "redis-next",
		Title:   "Redis, release sent with the next command",
		How:     "as Redis, but the release script and the next SET are one pipeline",
		Service: s,
		Only:    side.Background(),
		Dial:    dialRedisNext,
	}
}

// redisNextClient serves one worker, whose locks are uncontended.
type redisNextClient struct {
	side.Client
	pipeline    redis.Pipeliner
	name, token string     // of the last lock
	released    *redis.Cmd // the last release
}

func dialRedisNext(ctx context.Context, addr string, use side.Use) (side.Client, error) {
	if use.Workers != 1 {
		return nil, errors.New("this client cannot be shared")
	}
	c := redis.NewClient(&redis.Options{Addr: addr, PoolSize: 1})
	plain, err := newRedis(ctx, c, c)
	if err != nil {
		return nil, err
	}
	return &redisNextClient{Client: plain, pipeline: c.Pipeline()}, nil
}

func (r *redisNextClient) Lock(ctx context.Context, _ int, name string) (side.Held, error) {
	r.name, r.token = name, rand.Text()
	r.pipeline.SetArgs(ctx, name, r.token, redis.SetArgs{Mode: "NX", TTL: 5 * time.Minute})
	if _, err := r.pipeline.Exec(ctx); err != nil {
		return nil, err
	}
	if r.released != nil && r.released.Val() != int64(1) {
		return nil, errors.New("the previous lock was lost")
	}
	return r, nil
}

func (r *redisNextClient) Unlock(ctx context.Context) error {
	r.released = release.EvalSha(ctx, r.pipeline, []string{r.name}, r.token)
	return nil
}
