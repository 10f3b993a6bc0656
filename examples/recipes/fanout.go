package main

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/client/worker"
)

type signup struct {
	User string `json:"user"`
	Plan string `json:"plan"`
}

func fanOutToGroups(ctx context.Context, c *client.Client) error {
	signups := client.NewStream[signup](c, "signups")
	for _, s := range []signup{{"ada", "free"}, {"bob", "team"}} {
		if err := signups.Send(ctx, s, client.WithKey(s.User)); err != nil {
			return err
		}
	}

	workers, ctx := errgroup.WithContext(ctx)
	for _, config := range []worker.Config{
		{Queue: "signups", Group: "welcome"},
		{Queue: "signups", Group: "sales", Filter: `@.payload.plan == "team"`},
	} {
		handle := func(_ context.Context, m worker.Message[signup]) error {
			fmt.Println(config.Group, "got", m.Value.User)
			return nil
		}
		workers.Go(func() error { return worker.Run(ctx, c, config, worker.Handle(handle)) })
	}
	return workers.Wait()
}
