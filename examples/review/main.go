// Command checkout starts the checkout of an order, and sends the signal that a payment's webhook would. Run `make up`,
// then `go run ./examples/checkout`. The job ships after 14 days, on any worker that runs then.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
)

// pay stands for a payment provider, which charges once for each idempotency key.
func pay(_ context.Context, order int, _ string) (string, error) {
	return fmt.Sprint("charge-", order), nil
}

// shipParcel stands for a warehouse.
func shipParcel(_ context.Context, p parcel) (string, error) {
	return fmt.Sprintf("shipped order %d, paid %d with %s", p.Order, p.Amount, p.Charge), nil
}

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	id := rand.N(1_000_000)
	job, err := checkout.Submit(ctx, order{ID: id})
	if err != nil {
		return err
	}
	if _, err := app.Signal(ctx, fmt.Sprint("paid:", id), payment{Amount: 30}); err != nil {
		return err
	}

	log.Printf("working until Ctrl-C; see the job's steps with: waggle job status %s", job)
	return app.Run(ctx)
}
