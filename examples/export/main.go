// Command export sends a job, shows its progress and waits for its result. Run `make up`, then
// `go run ./examples/export`. The worker would normally be a separate program.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/client/worker"
)

const (
	queue = "exports"
	group = "exporters"
)

type export struct {
	Name  string `json:"name"`
	Pages int    `json:"pages"`
}

func main() {
	url := cmp.Or(os.Getenv("WAGGLE_URL"), client.DefaultURL)
	c, err := client.New(client.Config{URLs: []string{url}})
	if err != nil {
		log.Fatal(err)
	}
	if err := run(context.Background(), c, os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, c *client.Client, out io.Writer) error {
	ctx, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()

	// Only a group with history keeps results and progress.
	_, err := c.ConfigureGroup(ctx, client.ConfigureGroupRequest{
		Queue: queue, Group: group, Mode: "all", Delivery: client.PerMessage, HistorySeconds: new(3600),
	})
	if err != nil {
		return err
	}

	running, ctx := errgroup.WithContext(ctx)
	config := worker.Config{Queue: queue, Group: group, Delivery: worker.PerMessage}
	running.Go(func() error { return worker.Run(ctx, c, config, worker.Handle(render)) })
	running.Go(func() error {
		defer stop()
		return request(ctx, c, log.New(out, "", 0))
	})
	return running.Wait()
}

func request(ctx context.Context, c *client.Client, out *log.Logger) error {
	job, err := client.NewStream[export](c, queue).Submit(ctx, group, export{Name: "sales", Pages: 3})
	if err != nil {
		return err
	}

	status, err := job.WaitWithProgress(ctx, func(progress json.RawMessage) { out.Printf("progress: %s", progress) })
	if err != nil {
		return err
	}
	out.Printf("%s: %s", status.State, status.Result)
	return nil
}

func render(ctx context.Context, m worker.Message[export]) error {
	for page := 1; page <= m.Value.Pages; page++ {
		if err := m.Progress(fmt.Sprintf("page %d of %d", page, m.Value.Pages)); err != nil {
			return err
		}

		select {
		case <-time.After(700 * time.Millisecond): // stands for the work
		case <-ctx.Done(): // for example, the job has been cancelled
			return context.Cause(ctx)
		}
	}
	return m.SetResult(map[string]string{"file": m.Value.Name + ".pdf"})
}
