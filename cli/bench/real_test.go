package bench

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/internal/testkit/longtest"
	"waggle/node"
	"waggle/pg/pgtest"
)

// realCluster starts brokers in this process, on a database of their own.
func realCluster(t *testing.T, brokers int) Cluster {
	t.Helper()
	database := pgtest.New(t, pgtest.Empty())
	c := Cluster{Postgres: database.SuperURL}
	for i := range brokers {
		config := node.DefaultConfig("1.2.3")
		config.Name = fmt.Sprint("bench-", i)
		config.Tenancy, config.TrustedProxy = true, true
		config.DatabaseURL, config.Listen, config.MeshListen, config.DrainDelay = database.URL, "127.0.0.1:0", "127.0.0.1:0", 0
		require.NoError(t, config.Validate())
		n, err := node.New(config, zap.NewNop())
		require.NoError(t, err)
		require.NoError(t, n.Start(t.Context()))
		t.Cleanup(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
			defer cancel()
			require.NoError(t, n.Stop(ctx))
		})
		c.Brokers = append(c.Brokers, Broker{Name: config.Name, HTTP: n.URL(), PID: os.Getpid()})
	}
	return c
}

// It runs by itself, as TestGrowthAndHostileOnRealBrokers does.
func TestRowsThatTakeARealBroker(t *testing.T) {
	longtest.Require(t)
	config := shortConfig(t, "push100", "fan-out", "pipeline", "held", "idle", "memory")
	config.Rounds, config.Side, config.Held, config.IdleFor = 1, 5*time.Second, 3*time.Second, 2*time.Second
	report, err := runUntilMeasured(t, realCluster(t, 1), config)
	require.NoError(t, err)
	rows := map[string]Row{}
	for _, row := range report.Rows {
		rows[row.Name] = row
		require.Zero(t, row.Failed, row.Name)
		require.NotNil(t, row.Met, row.Name)
	}
	require.Len(t, rows, 6)
	require.True(t, rows["push100"].Audit.clean(), rows["push100"].Audit)
	require.Positive(t, rows["push100"].Audit.Pushed)
	require.Equal(t, rows["push100"].Audit.Pushed, *rows["push100"].Audit.Stored)
	require.True(t, rows["fan-out"].Audit.clean(), rows["fan-out"].Audit)
	require.Equal(t, rows["fan-out"].Audit.Pushed, rows["fan-out"].Audit.Delivered)
	require.Zero(t, rows["fan-out"].Audit.Pushed%3, "each of three groups is audited by itself")
	require.True(t, rows["pipeline"].Audit.clean(), rows["pipeline"].Audit)
	require.True(t, rows["held"].Audit.clean(), rows["held"].Audit)
	require.Positive(t, *rows["held"].P99Last)
	require.Nil(t, rows["idle"].Yardstick)
	require.Equal(t, 12.0, *rows["idle"].Budget)
	require.Positive(t, rows["idle"].Value, "heartbeats at least")
	require.Less(t, rows["idle"].Value, 100.0)
	require.Equal(t, 30.0, *rows["memory"].Budget)
	require.GreaterOrEqual(t, *rows["memory"].PartitionKB, 0.0)
	var things []string
	for _, c := range rows["memory"].Standing {
		things = append(things, c.Thing)
	}
	require.Equal(t, []string{"idle partition", "parked pop", "idle queue", "idle tenant with a queue"}, things)
}

func TestMixedHasATenantForEachPart(t *testing.T) {
	longtest.Require(t)
	config := shortConfig(t)
	config.Rounds = 1
	r := &runner{config: config, cluster: realCluster(t, 2), samples: map[string][]*sample{}}
	defer func() { require.NoError(t, r.close()) }()
	require.NoError(t, r.open(t.Context()))
	count := func(what string) (n int) {
		require.NoError(t, r.db.conn.QueryRow(t.Context(), "select count("+what+") from waggle.queue where name like 'bench-%'").Scan(&n))
		return n
	}
	for side, tenants := range map[string]int{sideMixed: 5, sideMixedOne: 1} {
		for r.config.Side = time.Second; ; r.config.Side *= 2 { // a busy machine needs longer until each part gets something through
			got, err := r.mixedSide(t.Context(), side)
			require.NoError(t, err)
			require.Equal(t, tenants, count("distinct tenant"), side)
			require.True(t, got.tally.clean(), got.tally)
			idle := slices.IndexFunc(mixedParts, func(p mixedPart) bool { return got.mixed[p.name].messages == 0 || got.mixed[p.name].tally.Pushed == 0 })
			if idle < 0 {
				break
			}
			require.Less(t, r.config.Side, 30*time.Second, mixedParts[idle].name)
			require.NoError(t, r.clean(t.Context()))
		}
		require.NoError(t, r.clean(t.Context()))
		require.Zero(t, count("*"), "queues are deleted")
	}
}
