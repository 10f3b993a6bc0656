package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// redisStreams is a stream with a consumer group, each write flushed to the disk.
type redisStreams struct {
	*redisServer
	topics atomic.Int64
}

func (r *redisStreams) name() string { return "redis-streams" }
func (r *redisStreams) settings() string {
	return fmt.Sprintf("appendfsync always; XADD, and XACK with XDEL, in pipelines; XREADGROUP with count %d and no polling delay, since a delay does not lower its cost", fetch)
}

func (r *redisStreams) start(ctx context.Context, folder string) (err error) {
	r.redisServer, err = startRedis(ctx, folder)
	return err
}

func (r *redisStreams) consumers(w work) int {
	switch {
	case w.keys > 0:
		return w.queues()
	case w.batch == 1:
		return 2
	}
	return 16
}

func (r *redisStreams) topic(ctx context.Context, w work) (topic, error) {
	t := &redisTopic{client: r.client, name: fmt.Sprintf("s%d", r.topics.Add(1)), streams: w.queues()}
	for i := range t.streams {
		if err := r.client.XGroupCreateMkStream(ctx, t.stream(i), "g", "0").Err(); err != nil {
			return nil, err
		}
	}
	return t, nil
}

type redisTopic struct {
	client  *redis.Client
	name    string
	streams int
}

// stream is that of a key, or of a consumer.
func (t *redisTopic) stream(n int) string { return fmt.Sprintf("%s-%d", t.name, n%t.streams) }

func (t *redisTopic) producer(context.Context) (func(context.Context, []message) error, error) {
	return func(ctx context.Context, batch []message) error {
		_, err := t.client.Pipelined(ctx, func(p redis.Pipeliner) error {
			for _, m := range batch {
				p.XAdd(ctx, &redis.XAddArgs{Stream: t.stream(m.key), Values: []any{"p", m.payload}})
			}
			return nil
		})
		return err
	}, nil
}

func (t *redisTopic) consume(ctx context.Context, worker int, handle func([][]byte)) error {
	stream := t.stream(worker)
	for ctx.Err() == nil {
		streams, err := t.client.XReadGroup(ctx, &redis.XReadGroupArgs{
			Group: "g", Consumer: fmt.Sprint(worker), Streams: []string{stream, ">"}, Count: fetch, Block: time.Second,
		}).Result()
		if errors.Is(err, redis.Nil) {
			continue
		}
		if err != nil {
			return err
		}
		var ids []string
		var payloads [][]byte
		for _, m := range streams[0].Messages {
			ids = append(ids, m.ID)
			payloads = append(payloads, []byte(m.Values["p"].(string)))
		}
		handle(payloads)
		_, err = t.client.Pipelined(context.WithoutCancel(ctx), func(p redis.Pipeliner) error {
			p.XAck(ctx, stream, "g", ids...)
			p.XDel(ctx, stream, ids...)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *redisTopic) close() {}
