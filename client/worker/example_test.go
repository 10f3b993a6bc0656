package worker_test

import (
	"context"
	"fmt"
	"log"

	"waggle/client"
	"waggle/client/worker"
	"waggle/engine/enginetest"
)

func ExampleRun() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	broker, err := enginetest.Start(ctx) // in production: client.New or engine.Open
	if err != nil {
		log.Fatal(err)
	}
	defer broker.Stop()

	type Order struct{ Total int }
	orders := client.NewStream[Order](broker.Client(), "orders")
	fmt.Println(orders.Send(ctx, Order{Total: 12}, client.WithKey("acme")))

	fmt.Println(worker.Run(ctx, broker.Client(), worker.Config{Queue: "orders", Group: "billing"},
		worker.Handle(func(ctx context.Context, m worker.Message[Order]) error {
			fmt.Println(m.Key, "owes", m.Value.Total)
			stop()
			return nil
		})))
	// Output:
	// <nil>
	// acme owes 12
	// <nil>
}
