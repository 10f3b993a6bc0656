package task_test

import (
	"context"
	"fmt"
	"log"
	"strings"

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
