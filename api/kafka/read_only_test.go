package kafka_test

import (
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/broker"
	"waggle/internal/domain/keyset"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

// allRows returns the rows of every table but those that change in the background.
func (c *sharedCluster) allRows(t *testing.T) []string {
	const build = `select string_agg(format('select %L || t::text from %s t', relname, oid::regclass), ' union all ')
		from pg_class where relkind = 'r' and relname <> 'touched'
		and relnamespace = (select relnamespace from pg_class where oid = 'waggle.queue'::regclass)`
	db := c.Brokers[0].Env.DB
	query, err := pg.ReadValue[string](t.Context(), db, build)
	require.NoError(t, err)

	rows, err := pg.ReadValue[[]string](t.Context(), db, "select array("+query+" order by 1)")
	require.NoError(t, err)
	return rows
}

func TestReadOnlySeesEverythingAndChangesNothing(t *testing.T) {
	t.Parallel()
	cluster := newSharedCluster(t, featuretest.New(t))
	a := cluster.newAssets(t, "orders")
	admin := cluster.logIn(t, keyset.Key{Role: "admin", Tenant: saslOwn})
	admin.expect(nil, a, kmsg.Produce, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.OffsetCommit, kmsg.ConsumerGroupHeartbeat,
		kmsg.InitProducerID, kmsg.AddPartitionsToTxn)
	reader := cluster.logIn(t, keyset.Key{Role: "read-only", Tenant: saslOwn})
	before := cluster.allRows(t)

	for _, step := range grantWalk {
		got, err := reader.run(a, step.key)
		if strings.Contains(step.enough, "inspect") || step.key == kmsg.DescribeTransactions {
			require.NoError(t, err, step.key.Name())
			want, _ := admin.run(a, step.key)
			require.Equal(t, want, got, step.key.Name())
		} else {
			require.ErrorContains(t, err, "AUTHORIZATION_FAILED", step.key.Name())
		}

		reader.do(namedAssets("missing").request(step.key))
		require.Equal(t, before, cluster.allRows(t), step.key.Name())
	}
	reader.expect(kerr.UnknownTopicOrPartition, namedAssets("missing"), kmsg.Metadata)

	// The exception: a fetch marks a queue, or the cleanup of idle partitions would reset offsets under its reader.
	item := broker.PushItem{Queue: "unmarked", Partition: "0", Payload: []byte("1")}
	tenant := uuid.MustParse(saslOwn)
	fetchPushItems(t, cluster.Brokers[0], tenant, item)
	for _, key := range []kmsg.Key{kmsg.ListOffsets, kmsg.OffsetFetch, kmsg.DescribeLogDirs, kmsg.Fetch} {
		reader.expect(nil, a.on(item.Queue), key)
		found, err := cluster.Brokers[0].Env.Broker.FindTopics(t.Context(), tenant, []string{item.Queue})
		require.NoError(t, err)
		require.Equal(t, key == kmsg.Fetch, found[item.Queue].Marked, key.Name())
	}

	const describe, read = 1 << kmsg.ACLOperationDescribe, 1 << kmsg.ACLOperationRead
	for role, want := range map[string]int32{"read-only": describe, "read-write": describe | read} {
		conn := cluster.logIn(t, keyset.Key{Role: role, Tenant: saslOwn})
		groups := []string{a.consumerGroup()}
		classic := conn.do(&kmsg.DescribeGroupsRequest{Groups: groups, IncludeAuthorizedOperations: true})
		require.Equal(t, want, classic.(*kmsg.DescribeGroupsResponse).Groups[0].AuthorizedOperations)
		consumer := conn.do(&kmsg.ConsumerGroupDescribeRequest{Groups: groups, IncludeAuthorizedOperations: true})
		require.Equal(t, want, consumer.(*kmsg.ConsumerGroupDescribeResponse).Groups[0].AuthorizedOperations)
	}
}
