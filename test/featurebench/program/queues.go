package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"

	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/client/worker"
)

const namespace = "bench"

type body struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

func get(ctx context.Context, key string) error {
	return expectOne(ctx, client.KVGet(namespace, key))
}

func put(ctx context.Context, key string) error {
	return expectOne(ctx, client.KVPut(namespace, key, json.RawMessage("1")))
}

func increment(ctx context.Context, key string) error {
	return expectOne(ctx, client.KVIncr(namespace, key, 1))
}

func expectOne(ctx context.Context, operation client.KVOp) error {
	c, err := app.Client()
	if err != nil {
		return err
	}
	results, err := c.KV(ctx, operation)
	if err != nil {
		return err
	}
	return expect(string(results[0].Value), "1")
}

func transaction(ctx context.Context, name string) error {
	c, err := app.Client()
	if err != nil {
		return err
	}
	item, err := client.NewStream[named](c, "go.invoices").Item(ctx, named{name}, client.WithKey("k"))
	if err != nil {
		return err
	}

	count := client.KVIncr(namespace, name, 1)
	committed, err := c.Transact(ctx, client.Transaction{Push: []client.Item{item}, KV: []client.KVOp{count}})
	if err != nil {
		return err
	}
	return errors.Join(expect(len(committed.Push), 1), expect(string(committed.KV[0].Value), "1"))
}

// measureBodies sends random texts to a worker in this process, which starts beside the first send.
func measureBodies(ctx context.Context, size int, inputs []string) error {
	random := make([]byte, size*3/4)
	_, _ = rand.Read(random) // it never fails
	text := base64.StdEncoding.EncodeToString(random)

	c, err := app.Client()
	if err != nil {
		return err
	}
	config := worker.Config{Queue: "go.bodies", Group: "bench", Delivery: worker.PerKey}
	bodies := client.NewStream[body](c, config.Queue)

	received := make(chan body, len(inputs))
	receive := worker.Handle(func(_ context.Context, m worker.Message[body]) error {
		received <- m.Value
		return nil
	})
	sendAndReceive := func(ctx context.Context, name string) error {
		sent := body{name, text}
		if err := bodies.Send(ctx, sent, client.WithKey("k")); err != nil {
			return err
		}
		select {
		case got := <-received:
			return expect(got, sent)
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	ctx, stop := context.WithCancel(ctx)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return worker.Run(ctx, c, config, receive) })
	group.Go(func() error {
		defer stop()
		return measure(ctx, inputs, sendAndReceive)
	})
	return group.Wait()
}
