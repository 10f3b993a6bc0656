package kafka_test

import (
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/broker/seal"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

// exec returns the number of rows that a statement has changed or selected.
func (p *producers) exec(statement string) int {
	conn, err := pgtest.Connect(p.Context(), p.cluster.URL)
	require.NoError(p, err)
	defer func() { _ = conn.Close(p.Context()) }()
	result, err := conn.Exec(p.Context(), statement)
	require.NoError(p, err)
	return int(result.RowsAffected())
}

func TestABatchIsStoredOnceWhenItsCommitIsCut(t *testing.T) {
	t.Parallel()
	proxy := pgtest.NewProxy(t, pgtest.New(t, pgtest.Finalized()).URL)
	p := producersOn(t, kafkatest.On(t, []*featuretest.Plane{featuretest.Open(t, proxy.URL(), nil)}))
	appending := func(sql string) bool { return strings.Contains(sql, ".segment (partition_id, base_offset,") }
	conn := p.conns[0]
	p.expect("0", conn, sequenced(1, 0, 0, "a"))

	cut := proxy.CutOnSync(pgtest.BeforeServer, appending)
	p.expect("1", conn, sequenced(1, 0, 1, "b"))
	<-cut

	// The broker recovers its own append, but not what the other one wrote before it.
	p.expect("2", p.newBroker(), sequenced(2, 0, 0, "c"))
	cut = proxy.CutOnSync(pgtest.BeforeAnswer, appending)
	p.expect("3", conn, sequenced(1, 0, 2, "d"))
	<-cut

	p.expect("2", conn, sequenced(2, 0, 0, "c"))
	p.expect("3", conn, sequenced(1, 0, 2, "d"))
	p.expect("4", conn, sequenced(1, 0, 3, "e"))
	require.Equal(t, strings.Split("abcde", ""), p.log())
}

func TestProduceDoesNotRecreateADeletedTopic(t *testing.T) {
	p := newProducers(t, 3)
	p.expect("0", p.conns[1], sequenced(1, 0, 0, "a"))
	p.expect("0", p.conns[2], sequenced(1, 0, 0, "a"))
	existed, err := p.broker().DeleteQueue(t.Context(), broker.DefaultTenant, "t")
	require.NoError(t, err)
	require.True(t, existed)

	// Neither broker has heard of the deletion, and the second has the batch in its cache.
	p.expect("UNKNOWN_TOPIC_OR_PARTITION", p.conns[1], sequenced(1, 0, 1, "b"))
	p.conns[1].RequireClosed()
	p.expect("UNKNOWN_TOPIC_OR_PARTITION", p.conns[2], sequenced(1, 0, 0, "a"))
	existed, err = p.broker().DeleteQueue(t.Context(), broker.DefaultTenant, "t")
	require.NoError(t, err)
	require.False(t, existed)

	p.configure(nil)
	p.expect("0", kafkatest.Dial(t, p.cluster.Brokers[1].Address), sequenced(1, 0, 0, "again"))
	require.Equal(t, []string{"again"}, p.log())
}

func TestProduceFollowsChangesOfTheTopic(t *testing.T) {
	p := newProducers(t, 2)
	p.expect("0", p.conns[1], sequenced(1, 0, 0, "1"))
	p.configure(map[string]any{"keyPartitions": 3, "dedupWindowSeconds": 7200})

	grown := unsequenced("new partition")
	grown.Topics[0].Partitions[0].Partition = 2
	p.expect("0", p.conns[1], grown)
	p.expect("0", p.conns[1], sequenced(1, 0, 0, "1"))

	p.configure(map[string]any{"encryptionEnabled": true})
	p.expect("POLICY_VIOLATION", p.conns[1], sequenced(1, 0, 1, "secret"))
	p.configure(map[string]any{"encryptionEnabled": false})
	p.expect("1", p.conns[1], sequenced(1, 0, 1, "2"))
	require.Equal(t, []string{"1", "2"}, p.log())
}

func TestProducersAreKnownForTheWindowAndAtLeastFifteenMinutes(t *testing.T) {
	p := newProducers(t, 1)
	p.configure(map[string]any{"dedupWindowSeconds": 0})
	p.expect("0", p.conns[0], sequenced(1, 0, 0, "a"))

	p.exec(`update waggle.segment set created_at = created_at - interval '10 minutes'`)
	p.expect("0", p.newBroker(), sequenced(1, 0, 0, "a"))

	p.exec(`update waggle.segment set created_at = created_at - interval '1 hour'`)
	p.configure(map[string]any{"dedupWindowSeconds": 7200})
	p.expect("0", p.newBroker(), sequenced(1, 0, 0, "a"))

	p.configure(map[string]any{"dedupWindowSeconds": 0})
	p.expect("1", p.newBroker(), sequenced(1, 0, 50, "b"))
}

func TestAProducerIsFoundBehindManySegments(t *testing.T) {
	p := newProducers(t, 1)
	p.expect("0", p.conns[0], sequenced(1, 0, 0, "a"))
	p.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids, body)
		select partition_id, g, created_at, count, size, format, ids, body
		from waggle.segment, generate_series(1, 5000) g`)
	p.expect("5001", p.conns[0], sequenced(1, 0, 1, "b"))

	cold := p.newBroker()
	p.expect("5002", cold, sequenced(1, 0, 2, "c"))
	p.expect("0", cold, sequenced(1, 0, 0, "a"))
}

func TestProducedRecordsAreEncrypted(t *testing.T) {
	t.Parallel()
	keys, err := seal.ParseKeys("k1 " + strings.Repeat("ab", 32))
	require.NoError(t, err)
	ring, err := seal.NewKeyring(keys, uuid.Nil)
	require.NoError(t, err)
	url := pgtest.New(t, pgtest.Finalized()).URL
	p := producersOn(t, kafkatest.On(t, []*featuretest.Plane{featuretest.Open(t, url, ring)}))
	p.configure(map[string]any{"encryptionEnabled": true})

	p.expect("0", p.conns[0], sequenced(1, 0, 0, "secret"))
	require.Equal(t, []string{"secret"}, p.log())
	require.Equal(t, 1, p.exec(`select from waggle.segment where position('secret' in body) = 0`))
}
