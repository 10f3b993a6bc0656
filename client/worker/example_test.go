package worker_test

import (
	"context"
	"fmt"
	"log"
	"time"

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

	config := worker.Config{Queue: "orders", Group: "billing", Delivery: worker.PerKey, Concurrency: 100}
	fmt.Println(worker.Run(ctx, broker.Client(), config,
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

// Both queues share one handler slot, so the password reset overtakes the earlier newsletter.
func ExampleRunPool() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	broker, err := enginetest.Start(ctx)
	if err != nil {
		panic(err)
	}
	defer func() { _ = broker.Stop() }()
	c := broker.Client()

	type Newsletter struct{ Issue int }
	type Reset struct{ User string }
	if err := client.NewStream[Newsletter](c, "newsletters").Send(ctx, Newsletter{Issue: 7}); err != nil {
		panic(err)
	}
	if err := client.NewStream[Reset](c, "resets").Send(ctx, Reset{User: "ada"}); err != nil {
		panic(err)
	}

	newsletters := worker.Serve(worker.Config{Queue: "newsletters", Delivery: worker.PerMessage},
		worker.Handle(func(_ context.Context, m worker.Message[Newsletter]) error {
			fmt.Println("newsletter", m.Value.Issue)
			stop()
			return nil
		}))
	resets := worker.Serve(worker.Config{Queue: "resets", Delivery: worker.PerMessage},
		worker.Handle(func(_ context.Context, m worker.Message[Reset]) error {
			fmt.Println("reset for", m.Value.User)
			return nil
		}))

	err = worker.RunPool(ctx, c, worker.PoolConfig{Concurrency: 1}, newsletters, resets.WithPriority(1))
	if err != nil {
		panic(err)
	}
	// Output:
	// reset for ada
	// newsletter 7
}

// While both queues have a backlog, three of four messages that start are from paying customers.
func ExampleQueue_WithWeight() {
	c, err := client.New(client.Config{})
	if err != nil {
		log.Fatal(err)
	}

	type Video struct{ URL string }
	encode := worker.Handle(func(_ context.Context, m worker.Message[Video]) error {
		log.Println("encoding", m.Value.URL)
		return nil
	})
	paid := worker.Config{Queue: "videos.paid", Delivery: worker.PerMessage, HandlerTimeout: time.Hour}
	free := worker.Config{Queue: "videos.free", Delivery: worker.PerMessage, HandlerTimeout: 10 * time.Minute}

	log.Fatal(worker.RunPool(context.Background(), c, worker.PoolConfig{Concurrency: 8},
		worker.Serve(paid, encode).WithWeight(3), worker.Serve(free, encode)))
}
