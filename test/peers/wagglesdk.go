package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"waggle/client"
	sdk "waggle/client/worker"
	"waggle/engine"
	"waggle/node"
)

// waggleSDK uses only the public producer and worker, over HTTP or on an embedded engine.
type waggleSDK struct {
	waggle
	embedded bool
	engine   *engine.Engine
	sdk      *client.Client
}

func (w *waggleSDK) name() string {
	if w.embedded {
		return "waggle-embedded"
	}
	return reference
}

func (w *waggleSDK) settings() string {
	return fmt.Sprintf("one broker, one Stream[string], which batches concurrent sends, and one worker with a batch handler and pops of up to %d; keys "+
		"hashed onto 16 partitions; minPopWaitTime %d ms; deduplication on; consumed messages are deleted after a second", sdkBatch, rest.Milliseconds())
}

const sdkBatch = 4000

func (w *waggleSDK) consumers(work) int { return 1 }

func (w *waggleSDK) start(ctx context.Context, folder string) (err error) {
	if !w.embedded {
		if err = w.waggle.start(ctx, folder); err == nil {
			w.sdk, err = client.New(client.Config{URLs: []string{w.client.Addr}, NoDiscovery: true})
		}
		return err
	}
	pool, err := w.postgres.database(ctx, "waggle")
	if err != nil {
		return err
	}
	pool.Close()
	w.engine, err = engine.Open(ctx, engine.Config{DatabaseURL: w.postgres.url("waggle"), Configure: func(c *node.Config) { c.RetentionInterval = time.Second }})
	if err == nil {
		w.sdk = w.engine.Client()
	}
	return err
}

func (w *waggleSDK) stop() {
	if w.sdk.Close(); !w.embedded {
		w.waggle.stop()
		return
	}
	_ = w.engine.Close(context.Background())
	w.engine, w.sdk = nil, nil // its caches would burden the next system's garbage collection
	w.postgres.drop("waggle")
}

func (w *waggleSDK) pids() []int {
	if w.embedded {
		return []int{w.postgres.pid}
	}
	return w.waggle.pids()
}

func (w *waggleSDK) topic(ctx context.Context, task work) (topic, error) {
	queue := fmt.Sprintf("peers-%d", w.topics.Add(1))
	_, err := w.sdk.Configure(ctx, client.Configuration{Queue: queue, Options: map[string]any{
		"minPopWaitTime": rest.Milliseconds(), "retentionEnabled": true, "completedRetentionSeconds": 1,
	}})
	return &sdkTopic{w.sdk, client.NewStream[string](w.sdk, queue), queue, task}, err
}

type sdkTopic struct {
	client *client.Client
	stream *client.Stream[string]
	queue  string
	work   work
}

func (t *sdkTopic) producer(context.Context) (func(context.Context, []message) error, error) {
	items := make([]client.Item, t.work.batch)
	return func(ctx context.Context, batch []message) (err error) {
		for i, m := range batch {
			if items[i], err = t.stream.Item(ctx, string(m.payload)); err != nil {
				return err
			}
			if t.work.keys > 0 {
				items[i].Key = strconv.Itoa(m.key)
			}
		}
		return t.stream.SendItems(ctx, items...)
	}, nil
}

func (t *sdkTopic) consume(ctx context.Context, _ int, handle func([][]byte)) error {
	return sdk.Run(ctx, t.client, sdk.Config{Queue: t.queue, Group: "g", Batch: sdkBatch},
		sdk.HandleBatch(func(_ context.Context, batch []sdk.Message[string]) error {
			payloads := make([][]byte, len(batch))
			for i := range batch {
				payloads[i] = []byte(batch[i].Value)
			}
			handle(payloads)
			return nil
		}))
}

func (t *sdkTopic) close() {}
