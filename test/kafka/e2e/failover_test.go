package e2e_test

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

const (
	failoverTopic = "events"
	// A run produces records that both servers have, records that the standby lacks, and records after its promotion.
	keptRecords, lostRecords, newRecords = 10, 50, 100
)

func TestGroupsReadEverythingWrittenAfterAFailover(t *testing.T) {
	t.Parallel()
	r := startFailoverRun(t)
	r.readAhead(func(records ...*kgo.Record) { r.cluster.produce(t, records...) })
	r.failOver()
	r.verify()
}

func TestGroupsReadEverythingWrittenAfterASynchronousFailover(t *testing.T) {
	longtest.Require(t)
	r := startFailoverRun(t)
	r.standby.Synchronous()

	// A commit becomes visible when its session ends, although no producer has been told that it succeeded.
	ending, stopEnding := context.WithCancel(t.Context())
	admin := testkit.ConnectTo(t, r.primary.SuperURL())
	var ender sync.WaitGroup
	ender.Go(func() {
		for ending.Err() == nil {
			_, _ = admin.Exec(t.Context(),
				"select pg_terminate_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'")
			testkit.BackOff(ending)
		}
	})
	var producers []*kgo.Client
	r.readAhead(func(records ...*kgo.Record) {
		producer := r.cluster.client(t, kgo.ProducerLinger(time.Second))
		producers = append(producers, producer)
		for _, record := range records {
			producer.Produce(t.Context(), record, nil)
		}
	})
	for _, producer := range producers {
		producer.Close()
	}
	stopEnding()
	ender.Wait()
	testkit.RunSQL(t, admin, "alter system reset synchronous_standby_names") // takes effect for the cleanup

	r.failOver()
	r.verify()
}

// failoverRun is two brokers, a database with a standby, and a group for each way in which franz-go can find that it
// has been evicted.
type failoverRun struct {
	*testing.T
	cluster  *cluster
	database *pgtest.Database
	primary  *pgtest.Server
	standby  *pgtest.Standby
	service  *pgtest.Proxy
	members  map[string]*kgo.Client
	// readers are the members, and a consumer without a group, which only leader epochs protect.
	readers map[string]*kgo.Client
}

// startFailoverRun returns when each group has committed the kept records, and the standby has all that.
func startFailoverRun(t *testing.T) *failoverRun {
	r := &failoverRun{T: t, primary: pgtest.NewServer(t, nil), members: map[string]*kgo.Client{}}
	r.database = pgtest.New(t, pgtest.On(r.primary), pgtest.Finalized())
	r.standby = pgtest.NewStandby(t, r.primary)
	r.service = pgtest.NewProxy(t, r.database.URL)
	r.cluster = startClusterOn(t, r.service.URL(), 2)
	r.cluster.createTopic(t, failoverTopic, 1)
	r.cluster.produce(t, numbered("kept", keptRecords)...)

	kinds := map[string][]kgo.Opt{
		"eager":       {kgo.Balancers(kgo.RangeBalancer())},
		"cooperative": {kgo.Balancers(kgo.CooperativeStickyBalancer())},
		"static":      {kgo.Balancers(kgo.CooperativeStickyBalancer()), kgo.InstanceID("only")},
	}
	for kind, options := range kinds {
		r.join(kind+"-heartbeat", options...)
		r.join(kind+"-commit", append(options, kgo.HeartbeatInterval(5*time.Minute))...)
	}

	r.readers = maps.Clone(r.members)
	r.readers["(none)"] = r.cluster.client(t, kgo.ConsumeTopics(failoverTopic))

	r.awaitRead("kept", keptRecords)
	for _, member := range r.members {
		require.NoError(t, member.CommitUncommittedOffsets(bounded(t)))
	}
	r.standby.CatchUp()
	return r
}

func (r *failoverRun) join(group string, options ...kgo.Opt) {
	options = append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics(failoverTopic), kgo.DisableAutoCommit(),
		kgo.SessionTimeout(20*time.Minute))
	r.members[group] = r.cluster.client(r.T, options...)
}

// awaitRead polls until every reader has read all records of a kind.
func (r *failoverRun) awaitRead(kind string, count int) {
	r.Helper()
	ctx := bounded(r.T)
	for group, member := range r.readers {
		seen := map[string]bool{}
		for len(seen) < count && ctx.Err() == nil {
			for _, record := range member.PollFetches(ctx).Records() {
				if strings.HasPrefix(string(record.Value), kind) {
					seen[string(record.Value)] = true
				}
			}
		}
		require.Equal(r, count, len(seen), "the %s records that the group %s has read", kind, group)
	}
}

// readAhead makes every group read records that the standby lacks. It leaves one more in each client's buffer, which
// stops its fetches: one that arrived before the new records would be out of range, and reset the position.
func (r *failoverRun) readAhead(produce func(...*kgo.Record)) {
	r.standby.Lag()
	produce(numbered("lost", lostRecords)...)
	r.awaitRead("lost", lostRecords)

	produce(numbered("buffered", 1)...)
	for _, member := range r.readers {
		eventually(r.T, "a record is buffered", func() bool { return member.BufferedFetchRecords() > 0 })
	}
}

// failOver promotes the standby, produces the new records, and lets each member try to commit its position.
func (r *failoverRun) failOver() {
	r.primary.StopImmediately()
	r.Cleanup(r.primary.Start) // for dropping the database
	r.standby.Promote()
	r.service.Redirect(r, r.database.On(r.standby.Server))

	// This producer may have written the lost records, whose sequence numbers the brokers have cached.
	r.cluster.produce(r.T, numbered("new", newRecords)...)

	for group, member := range r.members {
		_ = member.CommitUncommittedOffsets(bounded(r.T)) // refused, or empty if a heartbeat has come first
		commits, err := r.cluster.committed(bounded(r.T), group)
		require.NoError(r, err)
		assert.EqualValues(r, keptRecords, commits[0].offset, "the offset of the group %s", group)
	}
}

func (r *failoverRun) verify() {
	r.awaitRead("new", newRecords)

	// The log also has the records of requests that were unanswered at the failover, if the brokers repeated them.
	conn := testkit.ConnectTo(r, r.database.On(r.standby.Server))
	logEnd := func() (end int64) {
		require.NoError(r, conn.QueryRow(r.Context(), "select sum(count) from waggle.segment").Scan(&end))
		return end
	}
	for group, member := range r.members {
		eventually(r.T, "the group "+group+" has committed everything", func() bool {
			brief, cancel := context.WithTimeout(r.Context(), 10*time.Millisecond)
			defer cancel()
			member.PollFetches(brief)
			_ = member.CommitUncommittedOffsets(r.Context())
			commits, _ := r.cluster.committed(r.Context(), group)
			return commits[0].offset == logEnd()
		})
	}

	var epochs, earlySegments int
	require.NoError(r, conn.QueryRow(r.Context(), `select (select count(*) from waggle.kafka_epoch), count(*)
		from waggle.segment where base_offset >= $1 and created_at < (select max(started_at) from waggle.kafka_epoch)`,
		keptRecords).Scan(&epochs, &earlySegments))
	require.Equal(r, 2, epochs)
	require.Zero(r, earlySegments)

	evictions := 0
	for _, broker := range r.cluster.brokers {
		evictions += strings.Count(broker.Log.String(), "WG0922")
	}
	require.Equal(r, 1, evictions)
}

func numbered(kind string, count int) []*kgo.Record {
	records := make([]*kgo.Record, count)
	for i := range records {
		records[i] = &kgo.Record{Topic: failoverTopic, Value: fmt.Appendf(nil, "%s-%d", kind, i)}
	}
	return records
}
