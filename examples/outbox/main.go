// Command outbox stores two orders together with their messages, and rolls one back. Run `make up`, then
// `go run ./examples/outbox DATABASE_URL` with the URL from .waggle/cluster.json. `waggle tail orders --all` shows one message.
package main

import (
	"context"
	"errors"
	"log"
	"os"

	"github.com/jackc/pgx/v5"

	"waggle/client"
	"waggle/client/outbox"
)

type order struct {
	Cents int `json:"cents"`
}

var errDeclined = errors.New("payment declined")

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: outbox DATABASE_URL")
	}
	if err := run(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, url string) error {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	if _, err := conn.Exec(ctx, "create temporary table orders (cents int)"); err != nil {
		return err
	}
	for _, o := range []order{{90_000}, {1200}} {
		if err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return place(ctx, tx, o) }); err != nil && err != errDeclined {
			return err
		}
	}
	return nil
}

func place(ctx context.Context, tx pgx.Tx, o order) error {
	if _, err := tx.Exec(ctx, "insert into orders values ($1)", o.Cents); err != nil {
		return err
	}
	if err := outbox.NewStream[order]("orders").Send(ctx, tx, o, client.WithKey("ada")); err != nil {
		return err
	}
	if o.Cents > 50_000 {
		return errDeclined
	}
	return nil
}
