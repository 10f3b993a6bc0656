package demo

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/lib/retry"
)

// The shop's shipments are jobs with key delivery: those of one customer run in order, and others overtake a retry.
const shipments, shippers = "demo.shipments", "shipping"

func prepareShipping(ctx context.Context, c *client.Client) error {
	_, err := c.ConfigureGroup(ctx, client.ConfigureGroupRequest{
		Queue: shipments, Group: shippers, Mode: "all", Delivery: client.PerKey, HistorySeconds: new(3600),
	})
	return err
}

func sendShipments(ctx context.Context, c *client.Client) {
	stream := client.NewStream[order](c, shipments)
	for n := 1; retry.Sleep(ctx, 500*time.Millisecond) == nil; n++ {
		customer := client.WithKey(fmt.Sprint("customer-", rand.IntN(20)))
		_ = stream.Send(ctx, order{n, 500 + rand.IntN(20_000)}, customer) // the demo outlasts an outage
	}
}

func runShipping(ctx context.Context, c *client.Client) error {
	config := worker.Config{
		Queue: shipments, Group: shippers, Delivery: worker.PerKey, Concurrency: 6,
		Backoff:     func(int) time.Duration { return 12 * time.Second },
		StopTimeout: time.Second, Logger: slog.New(slog.DiscardHandler),
	}
	return worker.Run(ctx, c, config, worker.Handle(ship))
}

func ship(ctx context.Context, m worker.Message[order]) error {
	if err := retry.Sleep(ctx, 300*time.Millisecond+rand.N(1500*time.Millisecond)); err != nil {
		return err
	}

	switch {
	case m.Value.Number%120 == 7:
		return worker.DeadLetter(errors.New("address not found"))
	case m.Value.Number%15 == 2 && m.DeliveryAttempt == 1:
		return errors.New("carrier is not responding")
	}
	return nil
}
