package e2e_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/client"
	"waggle/internal/testkit"
)

// epochGroup is the group g in the topic t, which has three records.
type epochGroup struct {
	*cluster
	t     *testing.T
	conn  *kafkatest.Conn
	epoch int32
}

func newEpochGroup(t *testing.T) epochGroup {
	t.Parallel()
	c := startCluster(t, 1)
	c.createTopic(t, "t", 1)
	for range 3 {
		c.produce(t, &kgo.Record{Topic: "t", Value: []byte("1")})
	}

	conn := kafkatest.Dial(t, c.brokers[0].KafkaAddress())
	return epochGroup{cluster: c, t: t, conn: conn, epoch: c.read(t, "t", 3)[0].LeaderEpoch}
}

// commit commits offset 1 with the current epoch.
func (g epochGroup) commit(conn *kafkatest.Conn) {
	partitions := []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: g.epoch}}
	request := &kmsg.OffsetCommitRequest{Version: 8, Group: "g", Generation: -1}
	request.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: partitions}}
	require.Zero(g.t, kafkatest.Do[*kmsg.OffsetCommitResponse](conn, request).Topics[0].Partitions[0].ErrorCode)
}

func (g epochGroup) expect(conn *kafkatest.Conn, offset int64, epoch int32) {
	g.t.Helper()
	response := kafkatest.Do[*kmsg.OffsetFetchResponse](conn, &kmsg.OffsetFetchRequest{Version: 7, Group: "g"})
	require.Equal(g.t, offset, response.Topics[0].Partitions[0].Offset)
	require.Equal(g.t, epoch, response.Topics[0].Partitions[0].LeaderEpoch)
}

// pop consumes one message over HTTP. The stored epoch must not count as its attempts.
func (g epochGroup) pop(url string) {
	popped := testkit.Call(g.t, http.MethodGet, url+"/api/v1/pop/queue/t?consumerGroup=g&batch=1&autoAck=true", "")
	require.Regexp(g.t, `(?i)attempt":1\b`, popped.Body)
}

func TestSeeksAndPopsDropTheCommittedEpoch(t *testing.T) {
	g := newEpochGroup(t)
	g.commit(g.conn)
	g.expect(g.conn, 1, g.epoch)
	seek := client.SeekRequest{Group: "g", Queue: "t", Partition: "0", Offset: new(int64(1))}
	_, err := g.http.Seek(t.Context(), seek)
	require.NoError(t, err)
	g.expect(g.conn, 1, -1)

	g.commit(g.conn)
	g.pop(g.brokers[0].URL)
	g.expect(g.conn, 2, -1)
}
