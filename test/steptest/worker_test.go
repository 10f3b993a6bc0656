package steptest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"testing"
	"time"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/testkit"
)

// journalVariable makes the program a worker. It names the file to which all workers of a tenant append what they do.
const journalVariable = "WAGGLE_TEST_JOURNAL"

// secretPrefix begins every value, so that a search of the database finds those that are stored in clear.
const secretPrefix = "secret-"

// maxWork is long enough for kills to hit handlers, inside their step and after it.
const maxWork = 200 * time.Millisecond

// A worker prints these with the number of the order, so that the test can send a signal at that moment.
const beforeWait, afterWait = "waits", "unwinds"

func TestMain(m *testing.M) {
	if path := os.Getenv(journalVariable); path != "" {
		log.Fatal(work(path))
	}
	testkit.Main(m)
}

type cart struct{ Order int }

// receipt is the argument of the task "ship", and the result of a checkout.
type receipt struct {
	Order           int
	Charge, Payment string
}

// refusal is the error of a step that the handler catches.
type refusal struct{ reason string }

func (r *refusal) Error() string { return r.reason }

// shop is the app of senders and workers.
type shop struct {
	*task.App
	journal  io.Writer
	checkout *task.Task[cart, receipt]
	ship     *task.Task[receipt, receipt]
	review   *task.Task[task.None, []string]
}

func newShop(c *client.Client, journal io.Writer) *shop {
	s := &shop{App: task.NewApp("shop", task.Config{Client: c, Lease: 3 * time.Second}), journal: journal}
	s.checkout = task.Define(s.App, "checkout", s.checkOut)
	s.review = task.Define(s.App, "review", s.reviewDocument)
	s.ship = task.Define(s.App, "ship", func(ctx context.Context, parcel receipt) (receipt, error) {
		_, _ = fmt.Fprintln(journal, "shipped", parcel.Charge, "-", task.Current(ctx).ID)
		return parcel, nil
	})
	return s
}

func signalName(order int) string { return fmt.Sprint("paid:", order) }

// checkOut writes journal lines with an event, the job, the run and a value.
func (s *shop) checkOut(ctx context.Context, args cart) (receipt, error) {
	order := args.Order
	job, run := task.Current(ctx).IdempotencyKey, rand.Text()
	record := func(event, value string) { _, _ = fmt.Fprintln(s.journal, event, job, run, value) }
	record("began", "-")

	// The discount fails in about half of the runs. The charge acts on that, so it must always see the same.
	discount, err := task.Step(ctx, "discount", func(context.Context) (string, error) {
		if run < "M" {
			return "", &refusal{reason: secretPrefix + run}
		}
		return secretPrefix + run, nil
	})
	if refused, ok := errors.AsType[*refusal](err); ok {
		discount = "refused-" + refused.reason
	} else if err != nil {
		return receipt{}, err
	}

	charge, err := task.Step(ctx, "charge", func(context.Context) (string, error) {
		value := secretPrefix + run
		record("discounted", discount)
		record("charging", value)
		testkit.Pause(0, maxWork)
		return value, nil
	})
	if err != nil {
		return receipt{}, err
	}
	record("charged", charge)
	testkit.Pause(0, maxWork)

	fmt.Println(beforeWait, order)
	payment, err := task.WaitFor[string](ctx, signalName(order), time.Hour)
	if err != nil {
		fmt.Println(afterWait, order)
		return receipt{}, err
	}
	record("paid", payment)

	if err := task.Sleep(ctx, "cooling-off", 300*time.Millisecond); err != nil {
		return receipt{}, err
	}
	return task.Run(ctx, "ship", s.ship.Job(receipt{order, charge, payment}))
}

// work runs jobs until standard input ends.
func work(path string) error {
	journal, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}

	ctx, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	return newShop(nil, journal).Run(ctx)
}
