package broker

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
)

// partitionNames returns the names of a queue's partitions.
func (tb *testBundle) partitionNames(queue string) (names []string) {
	const query = `select array(select p.name from waggle.partition p join waggle.queue q on q.id = p.queue_id
		where q.name = $1 order by p.name)`
	require.NoError(tb.t, tb.brokers[0].db.Pool().QueryRow(tb.t.Context(), query, queue).Scan(&names))
	return names
}

func TestEveryPathFollowsTheDefaultPartition(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	tb.finalize()
	admin, b := tb.brokers[0], tb.brokers[1]

	push := func(items []PushItem) {
		for _, result := range b.Push(t.Context(), DefaultTenant, "", items) {
			require.Equal(t, Queued, result.Status)
			require.Zero(t, result.Cause)
		}
	}
	paths := map[string]func(items []PushItem){
		"push": push,
		"headers": func(items []PushItem) {
			items[0].Metadata = items[0].Metadata.WithHeader([]byte("a"), []byte("b"))
			push(items)
		},
		"transaction": func(items []PushItem) {
			var operations []Operation
			for i := range items {
				operations = append(operations, Operation{Push: &items[i]})
			}
			_, err := tb.transact(b, operations...)
			require.NoError(t, err)
		},
		"append": func(items []PushItem) {
			var request AppendRequest
			for _, it := range items {
				message := Accepted{PushItem: it, Tenant: DefaultTenant, ID: uuid.New()}
				request.Messages = append(request.Messages, message)
			}
			require.NoError(t, b.Append(t.Context(), request))
		},
	}

	for queue, send := range paths {
		read := func(partition string) []string {
			pop := request(queue)
			pop.Partition, pop.Pinned, pop.AutoAck = partition, true, true
			return payloads(tb.pop(admin, pop))
		}

		// The queue is not cached, and later it is. Items that name the partition keep their place in the order.
		tb.configure(admin, queue, map[string]any{"defaultPartition": 0})
		for _, first := range []int{0, 3} {
			send([]PushItem{
				item(queue, DefaultPartition, first), item(queue, "0", first+1), item(queue, DefaultPartition, first+2),
			})
		}
		require.Equal(t, numbers(0, 6), read("0"), queue)
		require.Equal(t, []string{"0"}, tb.partitionNames(queue))

		// The cached option is outdated each time.
		for i, partition := range []string{DefaultPartition, "other"} {
			tb.configure(admin, queue, map[string]any{"defaultPartition": partition})
			send([]PushItem{item(queue, DefaultPartition, 6+i)})
			require.Equal(t, numbers(6+i, 7+i), read(partition), queue)
		}
	}
}

func TestALookupFindsDuplicatesInTheDefaultPartition(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	tb.configure(tb.brokers[0], "q", map[string]any{"defaultPartition": "0"})
	tb.push(tb.brokers[0], "q", "0", 0, 1)

	items := []PushItem{item("q", DefaultPartition, 0)}
	_, err := tb.brokers[1].StartLookup(t.Context(), DefaultTenant, items)
	require.ErrorIs(t, err, ErrLookupOutdated, "the queue was not cached")
	lookup, err := tb.brokers[1].StartLookup(t.Context(), DefaultTenant, items)
	require.NoError(t, err)
	require.True(t, lookup.Cached(0))
}

func TestDefaultPartitionIsChecked(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	for _, bad := range []any{"", -1, 1.5, true, "a\x00", "a\n"} {
		require.ErrorAs(t, tb.setOptions(map[string]any{"defaultPartition": bad}), new(*InvalidOptionError), "%q", bad)
	}
	require.NoError(t, tb.setOptions(map[string]any{"defaultPartition": DefaultPartition}))
}

func TestATopicKeepsItsPartitions(t *testing.T) {
	t.Parallel()
	defaults, err := ParseQueueDefaults(`{"defaultPartition":"x"}`)
	require.NoError(t, err)
	tb := newBundle(t, 1, func(c *Config) { c.QueueDefaults = defaults })
	b := tb.brokers[0]
	require.NoError(t, tb.setOptions(map[string]any{"keyPartitions": 40, "defaultPartition": 0}))
	require.NoError(t, tb.setOptions(map[string]any{"keyPartitions": 30}), "other queues may shrink")
	_, err = b.UseTopic(t.Context(), DefaultTenant, "q", 0)
	require.NoError(t, err)

	replaced, err := b.Configure(t.Context(), ConfigureRequest{Tenant: DefaultTenant, Queue: "q", Replace: true})
	require.NoError(t, err)
	require.Equal(t, "0", replaced.Options["defaultPartition"])

	for _, fewer := range []any{29, nil} {
		require.ErrorContains(t, tb.setOptions(map[string]any{"keyPartitions": fewer}), "cannot go below 30")
	}
	require.NoError(t, tb.setOptions(map[string]any{"keyPartitions": 31, "kafka": false}))
	require.ErrorContains(t, tb.setOptions(map[string]any{"keyPartitions": 30}), "cannot go below 31")
}
