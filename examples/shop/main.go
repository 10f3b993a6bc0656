// Command shop runs a shop's background jobs. Run `make up`, then `go run ./examples/shop`. The worker would normally
// be a separate program. With an OpenTelemetry provider registered, each handler continues the trace of its sender.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"waggle/client/task"
)

type item struct {
	Name string `json:"name"`
}

var (
	app     = task.NewApp("shop", task.Config{})
	email   = task.Define(app, "email", pretend("sent to "))
	charge  = task.Define(app, "charge", pretend("charged "), task.Retries(5))
	reindex = task.Define(app, "reindex", pretend("indexed "))
	resize  = task.Define(app, "resize", pretend("small-"), task.Timeout(time.Minute))
	publish = task.Define(app, "publish", publishAlbum)
	_       = task.Define(app, "digest", pretend("digest sent"), task.Cron("0 6 * * *"))
)

// pretend returns a handler that stands for real work.
func pretend(done string) func(context.Context, item) (string, error) {
	return func(_ context.Context, args item) (string, error) { return done + args.Name, nil }
}

func publishAlbum(ctx context.Context, album item) (string, error) {
	resized, err := task.Previous[string](ctx)
	if err != nil {
		return "", err
	}
	photos, err := resized.Results()
	return fmt.Sprintf("published %s: %s", album.Name, strings.Join(photos, ", ")), err
}

func main() {
	if err := run(context.Background(), log.New(os.Stdout, "", 0)); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, out *log.Logger) error {
	ctx, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()

	running, ctx := errgroup.WithContext(ctx)
	running.Go(func() error { return app.Run(ctx) })
	running.Go(func() error {
		defer stop()
		return submit(ctx, out)
	})
	return running.Wait()
}

func submit(ctx context.Context, out *log.Logger) error {
	sent, emailErr := email.Submit(ctx, item{"ana@example.com"}, task.WithPriority(task.High))
	charged, chargeErr := charge.Submit(ctx, item{"order 7"}, task.WithUnique("order-7"))
	indexed, indexErr := reindex.Submit(ctx, item{"catalog"}, task.WithUnique("all"), task.WithDebounce(time.Second))

	resized := task.NewFlow(app, resize.Jobs([]item{{"a"}, {"b"}, {"c"}}))
	album, albumErr := task.Then(resized, publish.Job(item{"summer"})).Submit(ctx)
	if err := errors.Join(emailErr, chargeErr, indexErr, albumErr); err != nil {
		return err
	}

	waits := []func(context.Context) (string, error){sent.Result, charged.Result, indexed.Result, album.Result}
	for _, wait := range waits {
		result, err := wait(ctx)
		if err != nil {
			return err
		}
		out.Println(result)
	}
	return nil
}
