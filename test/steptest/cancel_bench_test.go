package steptest

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/testkit"
	"waggle/internal/testkit/wiretap"
)

const cancelledChildren = 1000

// BenchmarkCancelChildren measures the time from a parent's cancellation until its flow has recorded that of the last
// of 1,000 children. They are queued without a worker, or asleep, or each waits for a queued child of its own, which
// must be cancelled too. The statements are all that the broker sends meanwhile, and -v lists them.
func BenchmarkCancelChildren(b *testing.B) {
	database := testkit.DurableDatabase(b)
	conn := testkit.ConnectTo(b, database.URL)
	tap := wiretap.New(b, database.URL)
	c := testkit.NewClient(b, testkit.StartCluster(b, tap.URL(), 1).URLs()...)

	for _, f := range newFamilies(b, c, conn) {
		b.Run(f.name, func(b *testing.B) {
			var elapsed []time.Duration
			var trips wiretap.Trips
			for range b.N {
				parent := f.start(b)
				tap.Take()
				elapsed = append(elapsed, f.cancel(b, parent))
				trips = tap.Take()
			}

			b.ReportMetric(float64(median(elapsed).Milliseconds()), "ms")
			b.ReportMetric(float64(trips.Statements()), "statements")
			b.ReportMetric(float64(len(trips)), "trips")
			b.ReportMetric(float64(len(trips.With("lock_group"))), "rounds")
			if testing.Verbose() {
				b.Log(trips.Summary())
			}
		})
	}
}

type plainTask = task.Task[task.None, task.None]

// family is a parent with one kind of children.
type family struct {
	name   string
	conn   *pgx.Conn
	parent *plainTask
	// jobs counts the parent's descendants, and suspended those of them that wait.
	jobs, suspended int
}

func newFamilies(b *testing.B, c *client.Client, conn *pgx.Conn) []*family {
	queued := task.Remote[task.None, task.None](task.NewApp("unserved", task.Config{Client: c}), "queued")
	app := task.NewApp("family", task.Config{Client: c, Concurrency: handlers})
	asleep := task.Define(app, "asleep", func(ctx context.Context, _ task.None) (task.None, error) {
		return task.None{}, task.Sleep(ctx, "nap", time.Hour)
	})
	nested := task.Define(app, "nested", func(ctx context.Context, _ task.None) (task.None, error) {
		return task.Run(ctx, "child", queued.Job(task.None{}))
	})

	familyOf := func(name string, child *plainTask, jobs, suspended int) *family {
		parent := task.Define(app, "parent-"+name, func(ctx context.Context, _ task.None) (task.None, error) {
			children := task.NewFlow(app, child.Jobs(make([]task.None, cancelledChildren)))
			_, err := task.Run(ctx, "children", children)
			return task.None{}, err
		})
		return &family{name: name, conn: conn, parent: parent, jobs: jobs, suspended: suspended}
	}
	families := []*family{
		familyOf("queued", queued, cancelledChildren, 0),
		familyOf("asleep", asleep, cancelledChildren, cancelledChildren),
		familyOf("nested", nested, 2*cancelledChildren, cancelledChildren),
	}
	startWorker(b, app)
	return families
}

func (f *family) count(b *testing.B, rows string) (count int) {
	require.NoError(b, f.conn.QueryRow(b.Context(), "select count(*) from waggle."+rows).Scan(&count))
	return count
}

// start returns a parent once it and its children are at rest.
func (f *family) start(b *testing.B) *task.Handle[task.None] {
	parent, err := f.parent.Submit(b.Context(), task.None{})
	require.NoError(b, err)

	testkit.EventuallyEvery(b, 100*time.Millisecond, "the family is at rest", func() bool {
		return f.count(b, "replay where wakes_at is not null") == 1+f.suspended
	})
	return parent
}

func (f *family) cancel(b *testing.B, parent *task.Handle[task.None]) time.Duration {
	const cancelled = "flow_job where state = 'cancelled'"
	before, began := f.count(b, cancelled), time.Now()
	_, err := parent.Cancel(b.Context())
	require.NoError(b, err)

	testkit.EventuallyEvery(b, 10*time.Millisecond, "all flows have ended", func() bool {
		return f.count(b, "flow where ended_at is null") == 0
	})
	elapsed := time.Since(began)

	require.Equal(b, f.jobs, f.count(b, cancelled)-before)
	return elapsed
}
