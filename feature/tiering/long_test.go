package tiering_test

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

func TestManyPartitionsShareFewObjectsAndCostNothingWhenQuiet(t *testing.T) {
	longtest.Require(t)
	f := newFixture(t)

	// The plans are made while the tables are nearly empty.
	for range 8 {
		f.push("q", "p", 1000)
		f.move()
	}
	f.fill(5000, 4, 1024)
	f.fill(1, 20_000, 1024)
	f.fill(1, 1, 40<<20)
	began := time.Now()
	require.EqualValues(t, 40_001, f.move())
	t.Log("moved in", time.Since(began))
	require.Len(t, f.bucket.objects(), 8+3+1)

	f.exec("vacuum analyze waggle.segment, waggle.tier_partition")
	idle := map[string][]any{"queues": nil, "discover": {time.Now(), 5000, []int64{f.status().Queues[0].ID}}}
	f.exec("set enable_seqscan = off")
	for name, args := range idle {
		statement, err := os.ReadFile("store/" + name + ".sql")
		require.NoError(t, err)
		require.Less(t, testkit.Explain(t, f.conn, string(statement), args...).Pages(), 20, name)
	}

	f.configure("q", options{"storage": "database"})
	began = time.Now()
	require.EqualValues(t, 40_009, f.move())
	t.Log("returned in", time.Since(began))
}

func TestDeletionWaitsForTheStandbyAndSurvivesItsPromotion(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	primary := pgtest.NewServer(t, nil)
	database := pgtest.New(t, pgtest.Finalized(), pgtest.On(primary))
	standby := pgtest.NewStandby(t, primary)
	standby.Synchronous()
	f := openFixture(t, database.URL, newBucket())
	f.configure("q", options{"storage": "tiered"})
	f.push("q", "p", 1000)
	before := f.rows()
	f.move()
	f.sweep()

	standby.Lag()
	f.exec("set synchronous_commit = local")
	f.exec("update waggle.segment set body = null, object_id = null")
	f.exec("update waggle.object set delete_after = now() - interval '1 day'")
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, _, err := f.service.Sweeper(f.fenced).Run(ctx)
		ended <- err
	}()
	testkit.AwaitSQL(t, f.conn, "exists (select from pg_stat_activity where wait_event = 'SyncRep')")
	cancel()
	require.Error(t, <-ended)

	// The promoted standby is also a real physical copy, whose original sends no beacons.
	standby.Promote()
	old := testkit.ConnectTo(t, primary.SuperURL()) // it must be able to drop the test's database
	testkit.RunSQL(t, old, "alter system reset synchronous_standby_names")
	testkit.RunSQL(t, old, "select pg_reload_conf()")
	promoted := openFixture(t, database.On(standby.Server), f.bucket)
	require.Equal(t, before, promoted.resolved())
	promoted.setDelay(10 * time.Second)
	promoted.purge()
	promoted.sweepAround(day)
	require.Len(t, f.bucket.objects(), 1)
	require.Contains(t, promoted.status().DeletionStopped, "was shortened")
}
