package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"waggle/client"
	"waggle/client/worker"
)

type page struct {
	Book   string `json:"book"`
	Number int    `json:"number"`
}

func afterAllJobs(ctx context.Context, c *client.Client) error {
	pages := client.NewStream[page](c, "pages")
	var jobs []client.Item
	for number := 1; number <= 3; number++ {
		job, err := pages.Item(ctx, page{Book: "book-7", Number: number})
		if err != nil {
			return err
		}
		jobs = append(jobs, job)
	}
	if _, err := worker.NewBatch(c, "book-7", "books").Start(ctx, len(jobs), time.Hour, jobs...); err != nil {
		return err
	}

	scan := func(ctx context.Context, m worker.Message[page]) error {
		batch := worker.NewBatch(c, m.Value.Book, "books")
		if m.Value.Number == 2 {
			return batch.Fail(ctx, m, errors.New("the page is torn"))
		}
		fmt.Println("scanned page", m.Value.Number)
		return batch.Finish(ctx, m)
	}
	bind := func(ctx context.Context, m worker.Message[worker.BatchEnd]) error {
		failed, err := worker.NewBatch(c, m.Value.Batch, "books").Failed(ctx)
		if err != nil {
			return err
		}
		fmt.Printf("binding %s: %d failed, timed out: %t\n", m.Value.Batch, failed, m.Value.TimedOut)
		return nil
	}

	return worker.RunPool(ctx, c, worker.PoolConfig{},
		worker.Serve(worker.Config{Queue: "pages", Delivery: worker.PerMessage}, worker.Handle(scan)),
		worker.Serve(worker.Config{Queue: "books", Delivery: worker.PerMessage}, worker.Handle(bind)))
}
