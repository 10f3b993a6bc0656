package broker

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
	"waggle/internal/testkit"
	"waggle/internal/testkit/wiretap"
	"waggle/pg"
	"waggle/pg/pgtest"
)

// pathTrips is trips with the lookups and writes of the catalog.
func (j *tapped) pathTrips() wiretap.Trips {
	j.rest()
	return j.tap.Take().With("flush_gate", "direct_lock", "read_group", "find_queues", "find_partitions", "hydrate",
		"count_tenant", "rollback", "commit")
}

var attachedTrips = wiretap.Trips{
	{"fence", "begin", "flush_gate", "flush_lock", "flush_append_one"},
	{"direct_lock", "direct_claim", "read_changes", "commit"},
}

var createTrip = wiretap.Trip{"fence", "flush_gate", "ensure_partitions", "find_partitions"}

func TestTheFirstJobOfAPartitionTakesThreeTrips(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	waiting := j.wait(0)
	j.pathTrips()

	j.sendTo("new", "a")
	waiting(1)
	require.Equal(t, append(wiretap.Trips{createTrip}, attachedTrips...), j.pathTrips())
}

func TestABrokerMakesItsFirstPartitionWithoutCountingTheTenant(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	j.addAt(j.tap.URL(), quiet)
	j.pathTrips()

	result := j.brokers[1].Push(t.Context(), DefaultTenant, "", []PushItem{item("jobs", "new", 1)})[0]
	require.Equal(t, Queued, result.Status, result.Cause)
	require.Equal(t, wiretap.Trips{createTrip}, j.pathTrips().With("find_partitions", "count_tenant"))
}

func TestABrokerThatHasNotCountedKeepsALimitOfManyPartitions(t *testing.T) {
	t.Parallel()
	const limit = 4100
	tb := newBundle(t, 2, quiet, func(c *Config) { c.Limits = Limits{Partitions: limit} })
	var items []PushItem
	for i := range limit {
		items = append(items, item("q", fmt.Sprint(i), i))
	}
	for _, result := range tb.brokers[0].Push(t.Context(), DefaultTenant, "", items) {
		require.Equal(t, Queued, result.Status, result.Cause)
	}

	result := tb.brokers[1].Push(t.Context(), DefaultTenant, "", []PushItem{item("q", "one more", 1)})[0]
	require.ErrorContains(t, result.Cause, "WG0404")
	tb.push(tb.brokers[1], "q", "0", 1, 2)
}

func TestTheFirstJobOfAQueueTakesFourTrips(t *testing.T) {
	t.Parallel()
	j := &tapped{jobs: &jobs{testBundle: newBundleIn(t, pgtest.New(t, pgtest.Finalized()), 0), mode: PerKey}}
	j.tap = wiretap.New(t, j.database.URL)
	j.stopPeriodicPolls(j.addAt(j.tap.URL(), quiet))
	waiting := j.wait(0)
	j.pathTrips()

	j.send("a")
	waiting(0)
	prepare := wiretap.Trip{"fence", "flush_gate", "metadata_queue", "queues_by_id"}
	require.Equal(t, append(wiretap.Trips{prepare, createTrip}, attachedTrips...), j.pathTrips())
}

func TestAShortLogIsComparedInItsFirstFlush(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	j.addAt(j.tap.URL(), quiet)
	j.pathTrips()
	push := func(number int) PushStatus {
		return j.brokers[1].Push(t.Context(), DefaultTenant, "", []PushItem{item("jobs", "p", number)})[0].Status
	}

	require.Equal(t, Duplicate, push(0))
	require.Equal(t, Queued, push(1))
	require.Empty(t, j.pathTrips().With("hydrate"))
}

func TestTheFirstJobAfterAQuietHourTakesThreeTrips(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	b := j.brokers[0]
	waiting := j.wait(0)

	// Such a broker has evicted its segments and windows. The long poll keeps its group cached.
	b.tail.Clear()
	b.commits.Reset()
	queue := b.catalog.Cached(catalog.QueueKey{Tenant: DefaultTenant, Name: "jobs"})
	b.catalog.CachedPartition(catalog.PartitionKey{QueueID: queue.ID, Name: "p"}).Extent = nil
	j.pathTrips()

	j.send("a")
	waiting(1)
	require.Equal(t, append(wiretap.Trips{{"fence", "hydrate"}}, attachedTrips...), j.pathTrips())
}

// Each round, three brokers create the same partitions while the first deletes what the last round has left.
func TestPartitionsThatAreCreatedAtOnceLoseNothing(t *testing.T) {
	t.Parallel()
	const brokers, partitions, rounds = 3, 4, 8
	for _, removal := range []string{"nothing", "the queue", "idle partitions"} {
		t.Run(removal, func(t *testing.T) {
			j := newJobs(t, PerMessage, brokers)
			req := j.request(100)
			req.SubscriptionMode = "all"
			j.takeWith(0, req)
			leader := j.reign(j.brokers[0])

			for round := range rounds {
				var work sync.WaitGroup
				work.Go(j.prepareRemoval(removal, leader))
				for sent := range brokers * partitions {
					next := item("jobs", fmt.Sprint(sent/brokers), round*100+sent)
					work.Go(func() {
						result := j.brokers[sent%brokers].Push(t.Context(), DefaultTenant, "", []PushItem{next})[0]
						assert.Equal(t, Queued, result.Status, result.Cause)
					})
				}
				work.Wait()

				// A deletion takes the pushes that came before it.
				stored := j.number(`select count(*) from waggle.segment s
					join waggle.partition p on p.id = s.partition_id where s.body is not null`)
				if removal == "idle partitions" {
					require.Equal(t, brokers*partitions, stored)
				}
				if removal == "nothing" {
					stored = brokers * partitions
				}
				require.Equal(t, stored, j.drain(req))
			}
			require.Zero(t, j.number(`select count(*) from waggle.cursor c
				where c.partition_id not in (select id from waggle.partition)
				   or c.group_id not in (select id from waggle.consumer_group)`))
		})
	}
}

// drain completes all messages, and counts them.
func (j *jobs) drain(req PopRequest) (count int) {
	for answer := j.pop(j.brokers[0], req); answer != nil; answer = j.pop(j.brokers[0], req) {
		count += len(payloads(answer))
		j.submit(0, acksOf(answer, AckCompleted)...)
	}
	return count
}

// prepareRemoval returns a function that removes the queue or its partitions.
func (j *jobs) prepareRemoval(what string, leader *pg.Fenced) func() {
	switch what {
	case "the queue":
		return func() {
			_, err := j.brokers[0].db.DeleteQueue(j.t.Context(), pg.QueueName{Tenant: DefaultTenant, Name: "jobs"})
			assert.True(j.t, err == nil || errors.Is(err, pg.ErrNoQueue), err)
		}
	case "idle partitions":
		testkit.RunSQL(j.t, j.connect(), `
			update waggle.partition set created_at = now() - interval '9 days';
			update waggle.segment set created_at = now() - interval '9 days', body = null;
			insert into waggle.log_start select partition_id, max(base_offset + count) from waggle.segment group by 1
			on conflict (partition_id) do update set live_offset = excluded.live_offset`)
		return func() {
			_, _, err := leader.Partitions().Clean(j.t.Context(), time.Hour)
			assert.NoError(j.t, err)
		}
	}
	return func() {}
}
