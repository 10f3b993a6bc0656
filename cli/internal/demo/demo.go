// Package demo is the sample traffic of `waggle dev --demo`: a shop whose billing sometimes fails and whose analytics falls behind.
package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/lib/retry"
)

const orders, emails = "demo.orders", "demo.emails"

type order struct {
	Number int `json:"number"`
	Cents  int `json:"cents"`
}

// Run produces and consumes until the context ends.
func Run(ctx context.Context, urls []string) error {
	c, err := client.New(client.Config{URLs: urls})
	if err != nil {
		return err
	}
	defer c.Close()
	if err := prepare(ctx, c); err != nil {
		return err
	}
	running, ctx := errgroup.WithContext(ctx)
	consume := func(queue, group string, concurrency int, handle func(context.Context, worker.Message[order]) error) {
		config := worker.Config{Queue: queue, Group: group, Concurrency: concurrency, StopTimeout: time.Second, Logger: slog.New(slog.DiscardHandler)}
		running.Go(func() error { return worker.Run(ctx, c, config, worker.Handle(handle)) })
	}
	consume(orders, "analytics", 1, func(ctx context.Context, _ worker.Message[order]) error {
		return retry.Sleep(ctx, 200*time.Millisecond)
	})
	consume(orders, "billing", 4, func(ctx context.Context, m worker.Message[order]) error {
		switch m.Value.Number % 150 {
		case 3, 80:
			return worker.DeadLetter(errors.New("card declined"))
		case 9:
			return errors.New("payment gateway timeout")
		}
		_, err := c.Timers(ctx, client.TimerAfter(m.ID, 5*time.Second, client.Item{Queue: emails, Key: m.Key, Payload: m.Data}))
		return err
	})
	consume(emails, "mailer", 2, func(ctx context.Context, m worker.Message[order]) error {
		_, err := c.KV(ctx, client.KVIncr("demo-emails", cmp.Or(m.Key, "digest"), 1))
		return err
	})
	running.Go(func() error { return runShipping(ctx, c) })
	running.Go(func() error {
		sendShipments(ctx, c)
		return nil
	})
	placed := client.NewStream[order](c, orders)
	for n := 1; retry.Sleep(ctx, time.Duration(110+70*math.Sin(float64(n)/400))*time.Millisecond) == nil; n++ {
		_ = placed.Send(ctx, order{n, 500 + rand.IntN(20_000)}, client.WithKey(fmt.Sprint("customer-", rand.IntN(40)))) // the demo outlasts an outage
	}
	return running.Wait()
}

func prepare(ctx context.Context, c *client.Client) error {
	for _, queue := range []string{orders, emails, shipments} {
		if _, err := c.Configure(ctx, client.Configuration{Queue: queue, Options: map[string]any{"retentionEnabled": true, "retentionSeconds": 3600}}); err != nil {
			return err
		}
	}
	if err := prepareShipping(ctx, c); err != nil {
		return err
	}
	_, err := c.DeclareSchedule(ctx, client.Schedule{
		Name: "demo-digest", Cron: "*/5 * * * *", Queue: emails, Payload: []byte("{}"),
	})
	return err
}
