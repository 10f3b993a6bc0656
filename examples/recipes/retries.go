package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"waggle/client"
	"waggle/client/worker"
)

// retries fails a job until it is dead-lettered. The queue and the worker have their default settings.
func retries(ctx context.Context, c *client.Client) error {
	start := time.Now()
	if err := client.NewStream[string](c, "payouts").Send(ctx, "payout 7"); err != nil {
		return err
	}

	pay := func(_ context.Context, m worker.Message[string]) error {
		fmt.Printf("attempt %d after %.2fs\n", m.DeliveryAttempt, time.Since(start).Seconds())
		return errors.New("the bank is down")
	}
	return worker.Run(ctx, c, worker.Config{Queue: "payouts", Group: "bank"}, worker.Handle(pay))
}
