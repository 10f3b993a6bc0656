package kafka_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/internal/domain/keyset"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

type logDirTopic = kmsg.DescribeLogDirsRequestTopic

// logSizes returns the sizes that the brokers report, by "topic/partition". No partition may be reported twice.
func logSizes(t *testing.T, topics []logDirTopic, conns ...*kafkatest.Conn) map[string]int64 {
	t.Helper()
	sizes := map[string]int64{}
	for i, conn := range conns {
		request := &kmsg.DescribeLogDirsRequest{Version: int16(4 - 2*i), Topics: topics}
		dirs := kafkatest.Do[*kmsg.DescribeLogDirsResponse](conn, request).Dirs
		require.Len(t, dirs, 1)
		require.Zero(t, dirs[0].ErrorCode)

		for _, topic := range dirs[0].Topics {
			for _, partition := range topic.Partitions {
				name := fmt.Sprint(topic.Topic, "/", partition.Partition)
				require.NotContains(t, sizes, name)
				sizes[name] = partition.Size
			}
		}
	}
	return sizes
}

// countBytes runs the statistics job, and returns the size of all segments.
func countBytes(t *testing.T, b *kafkatest.Broker) int64 {
	require.NoError(t, b.Env.Broker.FlushTouched(t.Context()))
	_, err := b.Env.DB.Statistics().Refresh(t.Context())
	require.NoError(t, err)

	total, err := pg.ReadValue[int64](t.Context(), b.Env.DB, "select sum(length(body)) from waggle.segment")
	require.NoError(t, err)
	return total
}

func TestLogDirsOfAllBrokersAddUpToTheStoredSize(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.New(t, 3)
	var conns []*kafkatest.Conn
	for _, b := range cluster.Brokers {
		conns = append(conns, kafkatest.Dial(t, b.Address))
	}
	first := cluster.Brokers[0]

	topics := []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 8, ReplicationFactor: 3}}
	kafkatest.Do[kmsg.Response](conns[0], &kmsg.CreateTopicsRequest{Topics: topics})
	fetchPush(t, first, "t", 0, "1")
	small := countBytes(t, first)
	fetchPush(t, first, "t", 5, "1", "2")
	fetchPush(t, first, "t", 5, "3")
	large := countBytes(t, first) - small

	want := map[string]int64{"t/0": small, "t/1": 0, "t/2": 0, "t/3": 0, "t/4": 0, "t/5": large, "t/6": 0, "t/7": 0}
	require.Equal(t, want, logSizes(t, nil, conns...))
	require.Empty(t, logSizes(t, []logDirTopic{}, conns...))

	named := []logDirTopic{
		{Topic: "t", Partitions: []int32{5, 8, -1, 5}},
		{Topic: "missing", Partitions: []int32{0}},
		{Topic: "t", Partitions: []int32{1}},
	}
	require.Equal(t, map[string]int64{"t/1": 0, "t/5": large}, logSizes(t, named, conns...))

	kafkatest.Do[kmsg.Response](conns[0], namedAssets("t").request(kmsg.DeleteRecords))
	countBytes(t, first)
	want["t/0"] = 0
	require.Equal(t, want, logSizes(t, nil, conns...))

	// The cost cannot depend on the segments if the request may not read them.
	_, err := first.Env.DB.Pool().Exec(t.Context(), "revoke select on waggle.segment from current_user")
	require.NoError(t, err)
	require.Equal(t, want, logSizes(t, nil, conns...))
}

func TestLogDirsFollowTenantsAndGrants(t *testing.T) {
	t.Parallel()
	cluster := newSharedCluster(t, featuretest.New(t))
	own := cluster.newAssets(t, "own")
	cluster.newAssets(t, "foreign")
	team := cluster.team(t, "team", "manage:own", "produce:foreign")
	team.expect(nil, own, kmsg.Produce)
	other := cluster.logIn(t, keyset.Key{Role: "admin", Tenant: saslOther})
	other.expect(nil, own, kmsg.CreateTopics)
	size := countBytes(t, cluster.Brokers[0])

	named := []logDirTopic{{Topic: "own", Partitions: []int32{0}}, {Topic: "foreign", Partitions: []int32{0}}}
	for _, topics := range [][]logDirTopic{nil, named} {
		require.Equal(t, map[string]int64{"own/0": size}, logSizes(t, topics, team.Conn))
		require.Equal(t, map[string]int64{"own/0": 0}, logSizes(t, topics, other.Conn))
	}

	writer := cluster.logIn(t, keyset.Key{Role: "write-only", Tenant: saslOwn})
	writer.expect(kerr.ClusterAuthorizationFailed, own, kmsg.DescribeLogDirs)
}

func TestLogDirsBoundTheirResponse(t *testing.T) {
	t.Parallel()
	b := kafkatest.New(t, 1).Brokers[0]
	for i := range 49 {
		b.Configure(t, fmt.Sprint("t", i), map[string]any{"keyPartitions": 4096})
	}

	conn := kafkatest.Dial(t, b.Address)
	for _, topics := range [][]logDirTopic{nil, make([]logDirTopic, 100_001)} {
		response := kafkatest.Do[*kmsg.DescribeLogDirsResponse](conn, &kmsg.DescribeLogDirsRequest{Topics: topics})
		require.Equal(t, kerr.PolicyViolation.Code, response.Dirs[0].ErrorCode)
	}
}
