// Command review starts the review of a document, and comments on it as a web server would. Run `make up`, then
// `go run ./examples/review`. The job then waits 24 hours for a verdict.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"

	"waggle/client/task"
)

// pay stands for a payment provider, which charges once for each idempotency key.
func pay(_ context.Context, doc int, _ string) (string, error) {
	return fmt.Sprint("charge-", doc), nil
}

func refund(_ context.Context, charge string) error {
	log.Print("refunded ", charge)
	return nil
}

func notifyReviewers(_ context.Context, doc int) error {
	log.Print("please review document ", doc)
	return nil
}

func readPage(_ context.Context, p page) (string, error) {
	return fmt.Sprintf("page %d of document %d", p.Page, p.Doc), nil
}

// open starts the review of a document, unless it has one.
func open(ctx context.Context, d document) (*task.Handle[report], error) {
	return review.Submit(ctx, d, task.WithUnique(fmt.Sprint("doc-", d.Doc)))
}

// tell sends a comment or the verdict to a document's review.
func tell(ctx context.Context, doc int, topic, text string) error {
	job, err := review.Find(ctx, fmt.Sprint("doc-", doc))
	if err != nil {
		return err
	}
	return job.Send(ctx, topic, text)
}

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	doc := rand.N(1_000_000)
	job, err := open(ctx, document{Doc: doc, PageCount: 16})
	if err != nil {
		return err
	}
	if err := tell(ctx, doc, "comment", "page 3 is upside down"); err != nil {
		return err
	}

	log.Printf("working until Ctrl-C; see the job's steps with: waggle job status %s", job)
	return app.Run(ctx)
}
