// Command program is the Go column of test/featurebench, which describes its arguments.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
)

// call uses a feature once, and checks the outcome.
type call func(ctx context.Context, input string) error

var calls = map[string]call{
	"result":       result,
	"unique":       unique,
	"delayed":      delayed,
	"steps":        steps,
	"signal":       resume,
	"flow-10":      flowOf(10),
	"flow-1000":    flowOf(1000),
	"list":         list,
	"kv-get":       get,
	"kv-put":       put,
	"kv-increment": increment,
	"transaction":  transaction,
}

func main() {
	if err := run(os.Args[1], os.Args[2:]); err != nil {
		log.Fatal(err)
	}
}

func run(row string, inputs []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	switch row {
	case "start":
		return nil
	case "work":
		return app.Run(ctx)
	case "body-100":
		return measureBodies(ctx, 100, inputs)
	case "body-1000000":
		return measureBodies(ctx, 1_000_000, inputs)
	case "outbox":
		conn, err := pgx.Connect(ctx, os.Getenv("DATABASE_URL"))
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close(ctx) }()
		return measure(ctx, inputs, writeOutbox(conn))
	default:
		return measure(ctx, inputs, calls[row])
	}
}

func measure(ctx context.Context, inputs []string, use call) error {
	for _, input := range inputs {
		began := time.Now()
		if err := use(ctx, input); err != nil {
			return err
		}
		fmt.Println(time.Since(began).Seconds() * 1000)
	}
	return nil
}

func expect[T comparable](got, want T) error {
	if got != want {
		return fmt.Errorf("the outcome is %.100v, and should be %.100v", got, want)
	}
	return nil
}
