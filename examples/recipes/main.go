// Command recipes runs the recipes of docs/guides/jobs.md. Run `make up`, then `go run ./examples/recipes NAME`.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"maps"
	"os"
	"os/signal"
	"slices"

	"waggle/client"
)

var recipes = map[string]func(context.Context, *client.Client) error{
	"limits": limits,
	"groups": fanOutToGroups,
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(args []string) error {
	if len(args) != 1 || recipes[args[0]] == nil {
		return fmt.Errorf("name one recipe of %v", slices.Sorted(maps.Keys(recipes)))
	}

	url := cmp.Or(os.Getenv("WAGGLE_URL"), client.DefaultURL)
	c, err := client.New(client.Config{URLs: []string{url}})
	if err != nil {
		return err
	}
	defer c.Close()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	return recipes[args[0]](ctx, c)
}
