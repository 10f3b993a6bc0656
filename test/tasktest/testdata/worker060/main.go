// This worker is compiled against release 0.6.0. It runs every task of the app crm, and knows nothing of limits.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"waggle/client/task"
)

type call struct {
	Number   int    `json:"number"`
	Customer string `json:"customer"`
}

func main() {
	journal, err := os.OpenFile(os.Getenv("WAGGLE_TEST_JOURNAL"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		log.Fatal(err)
	}

	app := task.NewApp("crm", task.Config{Lease: 3 * time.Second, Concurrency: 4})
	for _, name := range []string{"render", "sync", "mail", "index"} {
		task.Define(app, name, func(_ context.Context, c call) (task.None, error) {
			fmt.Fprintln(journal, "start", c.Number, "0.6.0")
			time.Sleep(30 * time.Millisecond)
			fmt.Fprintln(journal, "end", c.Number, "0.6.0")
			return task.None{}, nil
		})
	}

	ctx, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	log.Fatal(app.Run(ctx))
}
