package tasktest

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"testing"
	"time"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/testkit"
)

// journalVariable makes the program a worker. It names the file to which all workers append what they run.
const journalVariable = "WAGGLE_TEST_JOURNAL"

func TestMain(m *testing.M) {
	if path := os.Getenv(journalVariable); path != "" {
		log.Fatal(work(path, os.Getenv(tasksVariable)))
	}
	if tasks := os.Getenv(ocrVariable); tasks != "" {
		log.Fatal(newOCR(strings.Fields(tasks)).Run(untilInputEnds()))
	}
	testkit.Main(m)
}

// step names a job of a flow.
type step struct{ Flow, Stage, Index int }

// shop is the app of senders and workers.
type shop struct {
	*task.App
	add    *task.Task[step, int]
	single *task.Task[task.None, task.None]
}

func newShop(c *client.Client, journal io.Writer) *shop {
	s := &shop{App: task.NewApp("shop", task.Config{Client: c, Lease: 3 * time.Second})}

	// add returns the flow's number plus the results of the stage before.
	s.add = task.Define(s.App, "add", func(ctx context.Context, at step) (int, error) {
		_, _ = fmt.Fprintln(journal, "start", at.Flow, at.Stage, at.Index, task.Current(ctx).ID)
		outcomes, err := task.Previous[int](ctx)
		if err != nil {
			return 0, err
		}

		sum := at.Flow
		for _, outcome := range outcomes {
			sum += outcome.Result
		}
		testkit.Pause(0, 20*time.Millisecond)
		_, _ = fmt.Fprintln(journal, "end", at.Flow, at.Stage, at.Index, task.Current(ctx).ID)
		return sum, nil
	})
	s.single = task.Define(s.App, "single", func(context.Context, task.None) (task.None, error) {
		testkit.Pause(0, 200*time.Millisecond)
		return task.None{}, nil
	})
	return s
}

// work runs jobs until standard input ends. If it is given tasks, it runs those of the app crm.
func work(path, tasks string) error {
	journal, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}

	ctx := untilInputEnds()
	if tasks != "" {
		return newCRM(journal, strings.Fields(tasks)).Run(ctx)
	}
	return newShop(nil, journal).Run(ctx)
}

func untilInputEnds() context.Context {
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	return ctx
}
