package task_test

import (
	"context"
	"fmt"
	"log"
	"strings"
	"time"

	"waggle/client/task"
)

func Example() {
	type photo struct {
		Name string `json:"name"`
	}

	app := task.NewApp("gallery", task.Config{Client: broker.Client()})
	resize := task.Define(app, "resize", func(_ context.Context, p photo) (string, error) {
		return strings.ToUpper(p.Name), nil
	})

	ctx, stop := context.WithCancel(context.Background())
	stopped := make(chan error)
	go func() { stopped <- app.Run(ctx) }()

	flow, err := task.NewFlow(app, resize.Jobs([]photo{{"a"}, {"b"}})).Submit(ctx)
	if err != nil {
		log.Panic(err)
	}
	fmt.Println(flow.Result(ctx))

	stop()
	if err := <-stopped; err != nil {
		log.Panic(err)
	}
	// Output: [A B] <nil>
}

func ExampleApp_Limit() {
	type scan struct {
		Customer string `json:"customer"`
	}

	// Both tasks together start 30 jobs a minute for each customer.
	app := task.NewApp("archive", task.Config{Client: broker.Client()})
	ocr := app.Limit("ocr-api", task.Limit{Rate: 30, Per: time.Minute, By: "customer"})
	readPage := task.Define(app, "read_page", func(_ context.Context, s scan) (string, error) {
		return "a page of " + s.Customer, nil
	}, task.Limited(ocr))
	readTable := task.Define(app, "read_table", func(_ context.Context, s scan) (string, error) {
		return "a table of " + s.Customer, nil
	}, task.Limited(ocr, task.Limit{Concurrency: 20}))

	ctx, stop := context.WithCancel(context.Background())
	stopped := make(chan error)
	go func() { stopped <- app.Run(ctx) }()

	page, err := readPage.Submit(ctx, scan{Customer: "acme"})
	if err != nil {
		log.Panic(err)
	}
	fmt.Println(page.Result(ctx))

	// This customer has a larger plan.
	if err := ocr.For("acme").Set(ctx, task.Override{Rate: 600}); err != nil {
		log.Panic(err)
	}
	table, err := readTable.Submit(ctx, scan{Customer: "acme"})
	if err != nil {
		log.Panic(err)
	}
	fmt.Println(table.Result(ctx))

	stop()
	if err := <-stopped; err != nil {
		log.Panic(err)
	}
	// Output:
	// a page of acme <nil>
	// a table of acme <nil>
}
