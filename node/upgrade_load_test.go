package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/internal/testkit"
)

// featureLoad increments a counter, schedules a timer and inserts an outbox row in each round, beside a running
// schedule. Its queues do not deduplicate, so a message that is stored twice shows.
type featureLoad struct {
	rounds  atomic.Int64
	stopped atomic.Bool
	running errgroup.Group

	// A stopping broker can close a connection under a request. The client does not repeat these writes, so they may
	// or may not have been applied. Any other error fails the test.
	unknownIncrements int64
	unknownTimers     []string
}

func startFeatureLoad(t *testing.T, c *client.Client, conn *pgx.Conn) *featureLoad {
	for _, queue := range []string{"timers", "ticks", "outbox"} {
		_, err := c.Configure(t.Context(), client.Configuration{
			Queue: queue, Options: map[string]any{"dedupWindowSeconds": 0},
		})
		require.NoError(t, err)
	}
	_, err := c.PutSchedule(t.Context(), client.Schedule{
		Name: "ticks", Cron: "@every 1s", CatchUp: "all", Queue: "ticks",
	})
	require.NoError(t, err)

	load := &featureLoad{}
	load.running.Go(func() error {
		defer load.stopped.Store(true)
		for !load.stopped.Load() {
			if err := load.round(t.Context(), c, conn); err != nil {
				return err
			}
			load.rounds.Add(1)
			testkit.BackOff(t.Context())
		}
		return nil
	})
	t.Cleanup(func() { _ = load.running.Wait() })
	return load
}

func (l *featureLoad) round(ctx context.Context, c *client.Client, conn *pgx.Conn) error {
	number := strconv.FormatInt(l.rounds.Load(), 10)
	var unknown *client.LostAnswerError

	_, err := c.KV(ctx, client.KVIncr("n", "counter", 1))
	if errors.As(err, &unknown) {
		l.unknownIncrements++
	} else if err != nil {
		return err
	}

	item := client.Item{Queue: "timers", Payload: json.RawMessage(number)}
	_, err = c.Timers(ctx, client.TimerAfter(number, 300*time.Millisecond, item))
	if errors.As(err, &unknown) {
		l.unknownTimers = append(l.unknownTimers, number)
	} else if err != nil {
		return err
	}

	_, err = conn.Exec(ctx, "insert into waggle.outbox (topic, key, payload) values ('outbox', 'k', $1)", number)
	return err
}

func (l *featureLoad) awaitRounds(t *testing.T) {
	target := l.rounds.Load() + 10
	testkit.Eventually(t, "the load advances", func() bool { return l.stopped.Load() || l.rounds.Load() >= target })
}

func (l *featureLoad) audit(t *testing.T, c *client.Client, conn *pgx.Conn) {
	l.stopped.Store(true)
	require.NoError(t, l.running.Wait())
	var numbers []string
	for number := range l.rounds.Load() {
		numbers = append(numbers, strconv.FormatInt(number, 10))
	}

	counter, err := c.KV(t.Context(), client.KVGet("n", "counter"))
	require.NoError(t, err)
	increments, err := strconv.ParseInt(string(counter[0].Value), 10, 64)
	require.NoError(t, err)
	require.LessOrEqual(t, increments, l.rounds.Load())
	require.GreaterOrEqual(t, increments, l.rounds.Load()-l.unknownIncrements)

	fired := testkit.PayloadsByKey(testkit.FiredMessages(t, c, "timers"))[""]
	for _, number := range l.unknownTimers {
		if !slices.Contains(fired, number) {
			fired = append(fired, number)
		}
	}
	require.ElementsMatch(t, numbers, fired)

	testkit.AwaitSQL(t, conn, "not exists (select from waggle.outbox where topic = 'outbox')")
	require.Equal(t, numbers, testkit.PayloadsByKey(testkit.ReceiveMessages(t, c, "outbox", len(numbers)))["k"])

	auditTicks(t, c)
}

// auditTicks requires one tick for every second, up to one that is due after the upgrade.
func auditTicks(t *testing.T, c *client.Client) {
	upgraded := time.Now()
	var ticks []time.Time
	for !slices.ContainsFunc(ticks, upgraded.Before) {
		for _, m := range testkit.ReceiveMessages(t, c, "ticks", 1) {
			due, err := time.Parse(time.RFC3339, strings.TrimPrefix(m.TransactionID, "schedule:ticks:"))
			require.NoError(t, err)
			ticks = append(ticks, due)
		}
	}

	slices.SortFunc(ticks, time.Time.Compare)
	for i := 1; i < len(ticks); i++ {
		require.Equal(t, time.Second, ticks[i].Sub(ticks[i-1]), "a tick was lost or repeated after %v", ticks[i-1])
	}
}
