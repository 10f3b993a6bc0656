package jobtest

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

const (
	maxOpen              = 12
	inFlightPerPartition = 4
)

var groups = []ledger.JobGroup{
	{Queue: "few-open", Delivery: client.PerKey, Controlled: true, MaxOpen: maxOpen},
	{
		Queue: "few-leased", Delivery: client.PerMessage, Controlled: true,
		Fair: true, MaxInFlightPerPartition: inFlightPerPartition,
	},
}

var moreGroups = []ledger.JobGroup{
	{Queue: "no-limit", Delivery: client.PerKey, Controlled: true},
	{
		Queue: "all-limits", Delivery: client.PerKey, Controlled: true,
		Fair: true, MaxOpen: maxOpen, MaxInFlightPerPartition: inFlightPerPartition,
	},
	{Queue: "no-history", Delivery: client.PerKey, MaxInFlightPerPartition: inFlightPerPartition},
}

// recordCounts stores a group's counts with every commit that can raise them. Samples could miss a short excess.
const recordCounts = `
	create table public.counts (group_id bigint, open int, partitions int, leased_in_one int);
	create function public.record_counts() returns trigger language plpgsql security definer as $$ begin
		insert into public.counts
		select new.group_id, sum(open), count(*), max(leased)
		from (select sum(bit_count(members::bit(64))) as open,
		             sum(bit_count(members::bit(64))) filter (where leased) as leased
		      from waggle.open_message where group_id = new.group_id group by partition_id) p;
		return null;
	end $$;
	create constraint trigger record_counts after insert on waggle.open_message
	initially deferred for each row execute function public.record_counts()`

const readPeaks = `
	select max(c.open), max(c.open - c.partitions), max(c.leased_in_one)
	from public.counts c
	join waggle.consumer_group g on g.id = c.group_id
	join waggle.queue q on q.id = g.queue_id
	where q.name = $1`

func TestJobControlSurvivesKills(t *testing.T) {
	t.Parallel()
	withAndWithoutMesh(t, func(t *testing.T, settings []string) {
		c := startCluster(t, pgtest.New(t, pgtest.Finalized()), groups, settings)
		c.kill(t, c.brokers[:2])
		c.audit(t)
	})
}

func TestJobControlSurvivesManyKills(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	withAndWithoutMesh(t, func(t *testing.T, settings []string) {
		server := pgtest.NewServer(t, nil)
		database := pgtest.New(t, pgtest.On(server), pgtest.Finalized())
		c := startCluster(t, database, slices.Concat(groups, moreGroups), settings)

		for round := range 3 {
			first := c.brokers[round%len(c.brokers)]
			c.kill(t, testkit.Cluster{first})
			c.kill(t, c.brokers.Others(first))
			c.killWorkers(t)
			server.Kill()
			server.Start()
		}
		c.audit(t)
	})
}

func withAndWithoutMesh(t *testing.T, run func(t *testing.T, settings []string)) {
	for name, settings := range map[string][]string{"with the mesh": nil, "without the mesh": {"WAGGLE_MESH=off"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, settings)
		})
	}
}

// cluster is three brokers under load.
type cluster struct {
	database *pgtest.Database
	brokers  testkit.Cluster
	loads    map[ledger.JobGroup]*ledger.Jobs
}

func startCluster(t *testing.T, database *pgtest.Database, groups []ledger.JobGroup, settings []string) *cluster {
	c := &cluster{database: database, loads: map[ledger.JobGroup]*ledger.Jobs{}}
	c.brokers = testkit.StartCluster(t, database.URL, 3, settings...)
	testkit.RunSQL(t, testkit.ConnectTo(t, database.SuperURL), recordCounts)

	for _, group := range groups {
		c.loads[group] = ledger.StartJobs(t, group, c.brokers.URLs())
	}
	return c
}

// killWorkers waits until all groups make progress, and kills a worker of each.
func (c *cluster) killWorkers(t *testing.T) {
	for _, load := range c.loads {
		load.AwaitProgress(t, 10)
		load.KillWorker()
	}
	testkit.Pause(0, 100*time.Millisecond)
}

func (c *cluster) kill(t *testing.T, victims testkit.Cluster) {
	c.killWorkers(t)
	for _, victim := range victims {
		victim.Kill()
		victim.Launch(t)
	}
	for _, victim := range victims {
		victim.AwaitListening(t)
	}
}

func (c *cluster) audit(t *testing.T) {
	for _, load := range c.loads {
		load.AwaitProgress(t, 10)
	}
	for _, load := range c.loads {
		load.Drain(t)
	}

	conn := testkit.ConnectTo(t, c.database.SuperURL)
	testkit.AwaitSQL(t, conn, "not exists (select from waggle.open_message)")
	for group, load := range c.loads {
		load.Audit(t)

		var open, beyondOneEach, leased int
		require.NoError(t, conn.QueryRow(t.Context(), readPeaks, group.Queue).Scan(&open, &beyondOneEach, &leased))
		t.Logf("%s: at most %d open, and %d leased in one partition", group.Queue, open, leased)
		if group.MaxOpen > 0 {
			require.LessOrEqual(t, beyondOneEach, group.MaxOpen, group.Queue)
			require.GreaterOrEqual(t, open, jobinfo.NearLimit(group.MaxOpen), "%s never met its limit", group.Queue)
		}
		if group.MaxInFlightPerPartition > 0 {
			require.Equal(t, group.MaxInFlightPerPartition, leased, group.Queue)
		}
	}
}
