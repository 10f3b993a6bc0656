package node_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// contendedRow is a row that requests on all brokers lock.
type contendedRow struct {
	// lock is a statement that locks the row.
	lock    string
	prepare func(context.Context, *client.Client) error
	// request makes one change under the lock.
	request func(context.Context, *client.Client) error
	// changes is a query for the number of changes that were made.
	changes string
}

var contendedRows = map[string]contendedRow{
	"a key": {
		lock:    "select from waggle.kv where key = 'counter' for update",
		prepare: func(context.Context, *client.Client) error { return nil },
		request: func(ctx context.Context, c *client.Client) error {
			_, err := c.KV(ctx, client.KVIncr("n", "counter", 1))
			return err
		},
		changes: "select convert_from(value, 'utf8')::int from waggle.kv where key = 'counter'",
	},
	"a group": {
		lock:    "select from waggle.consumer_group for no key update",
		prepare: prepareLimitedGroup,
		request: func(ctx context.Context, c *client.Client) error {
			got, err := c.Pop(ctx, client.PopRequest{
				Queue: "q", Group: "g", Delivery: client.PerMessage, Batch: 1, Lease: time.Hour, Wait: true,
			})
			if err == nil && got == nil {
				return errors.New("the pop returned nothing")
			}
			return err
		},
		changes: "select count(*) from waggle.open_message where lease is not null",
	},
}

// prepareLimitedGroup makes a group with a rate limit, whose claims all need a round.
func prepareLimitedGroup(ctx context.Context, c *client.Client) error {
	items := make([]client.Item, 1000)
	for i := range items {
		items[i].Queue = "q"
	}
	if _, err := c.Push(ctx, items); err != nil {
		return err
	}

	_, err := c.ConfigureGroup(ctx, client.ConfigureGroupRequest{
		Queue: "q", Group: "g", Mode: "all", Delivery: client.PerMessage, RatePerSecond: new(10_000.0),
	})
	return err
}

// A broker freezes while it holds a row, with more of its requests in line. The other's requests fill their pool and
// wait. They all succeed, and each response of the thawed broker is true.
func TestRequestsOutlastAFrozenLockHolder(t *testing.T) {
	t.Parallel()
	for name, row := range contendedRows {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startContention(t, row)
			t.Logf("the other broker went on %v after the freeze", c.outlastFreeze(t))
			c.other.Log.Await(t, "WG0212")
		})
	}
}

// contention is two brokers whose requests lock one row.
type contention struct {
	row           contendedRow
	frozen, other *testkit.Member
	cluster       testkit.Cluster
	// watcher reads, and holder locks the row until the moment of the freeze.
	watcher, holder *pgx.Conn

	succeeded, failed atomic.Int64
}

func startContention(t *testing.T, row contendedRow) *contention {
	database := pgtest.New(t, pgtest.Finalized())
	brokers := testkit.StartCluster(t, database.URL, 2)
	brokers.AwaitMesh(t)
	c := &contention{
		row: row, frozen: brokers[0], other: brokers[1], cluster: brokers,
		watcher: testkit.ConnectTo(t, database.SuperURL), holder: testkit.ConnectTo(t, database.URL),
	}
	t.Cleanup(func() { c.frozen.Signal(syscall.SIGCONT) })

	require.NoError(t, row.prepare(t.Context(), testkit.NewClient(t, c.other.URL)))
	for _, m := range brokers {
		c.send(t, m, 1).Wait()
	}
	require.Zero(t, c.failed.Load())
	return c
}

// send starts requests, each with one attempt.
func (c *contention) send(t *testing.T, to *testkit.Member, count int) *sync.WaitGroup {
	sender := testkit.NewClientOf(t, client.Config{URLs: []string{to.URL}, Rounds: 1})
	var requests sync.WaitGroup
	for range count {
		requests.Go(func() {
			if err := c.row.request(t.Context(), sender); err != nil {
				t.Logf("a request to %s failed: %v", to.Name, err)
				c.failed.Add(1)
				return
			}
			c.succeeded.Add(1)
		})
	}
	return &requests
}

// outlastFreeze returns the time from a freeze until the other broker's requests have succeeded.
func (c *contention) outlastFreeze(t *testing.T) time.Duration {
	c.cluster.AwaitMesh(t)
	interrupted, frozenAt := c.freezeInLock(t)
	failed := c.failed.Load()
	c.send(t, c.other, 40).Wait()
	took := time.Since(frozenAt)
	assert.Equal(t, failed, c.failed.Load(), "requests to the other broker failed")

	c.frozen.Signal(syscall.SIGCONT)
	interrupted.Wait()
	var changes int64
	require.NoError(t, c.watcher.QueryRow(t.Context(), c.row.changes).Scan(&changes))
	require.Equal(t, c.succeeded.Load(), changes)
	return took
}

// freezeInLock stops the broker while it waits for the row, and then lets it have the row. That misses if the wait
// times out first, or if the commit is already on its way.
func (c *contention) freezeInLock(t *testing.T) (requests *sync.WaitGroup, frozenAt time.Time) {
	for range 10 {
		testkit.RunSQL(t, c.holder, "begin")
		testkit.RunSQL(t, c.holder, c.row.lock)
		requests = c.send(t, c.frozen, 8)
		testkit.Eventually(t, "a request waits for the row", func() bool {
			return c.hasSession(t, "wait_event_type = 'Lock'")
		})

		c.frozen.Signal(syscall.SIGSTOP)
		frozenAt = time.Now()
		testkit.RunSQL(t, c.holder, "rollback")
		testkit.Eventually(t, "the statements already sent have run", func() bool {
			return !c.hasSession(t, "wait_event_type is distinct from 'Client' and pg_blocking_pids(pid) = '{}'")
		})
		if _, err := c.holder.Exec(t.Context(), c.row.lock+" nowait"); err != nil {
			return requests, frozenAt
		}

		t.Log("the freeze missed the lock")
		c.frozen.Signal(syscall.SIGCONT)
		requests.Wait()
	}
	require.FailNow(t, "the broker was never frozen with the lock")
	return nil, frozenAt
}

func (c *contention) hasSession(t *testing.T, condition string) (found bool) {
	query := `select exists (select from pg_stat_activity
		where datname = current_database() and application_name = 'waggle ' || $1 and ` + condition + ")"
	require.NoError(t, c.watcher.QueryRow(t.Context(), query, c.frozen.Name).Scan(&found))
	return found
}
