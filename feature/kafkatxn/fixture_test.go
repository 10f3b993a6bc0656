package kafkatxn_test

import (
	"cmp"
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka"
	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/feature/kafkatxn"
	"waggle/feature/kafkatxn/store"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

// fixture has two brokers with the topics "in" and "out". Successive requests go to different brokers.
type fixture struct {
	*testing.T
	*featuretest.Plane
	cluster *kafkatest.Cluster
	conns   []*kafkatest.Conn
	sent    int
	// adjust, unless nil, changes each request before it is sent.
	adjust func(kmsg.Request)
}

func newFixture(t *testing.T, limits kafkatxn.Limits) *fixture {
	t.Parallel()
	return fixtureOn(t, kafkatest.New(t, 2, func(config *kafka.Config) { config.Transactions = limits }))
}

func fixtureOn(t *testing.T, cluster *kafkatest.Cluster) *fixture {
	f := &fixture{T: t, Plane: cluster.Brokers[0].Plane, cluster: cluster}
	for _, b := range cluster.Brokers {
		f.conns = append(f.conns, kafkatest.Dial(t, b.Address))
	}
	f.create("in")
	f.create("out")
	return f
}

func (f *fixture) create(topic string) {
	_, err := f.Env.Broker.CreateTopic(f.Context(), broker.TopicRequest{Tenant: broker.DefaultTenant, Name: topic})
	require.NoError(f, err)
}

func do[R kmsg.Response](f *fixture, request kmsg.Request) R {
	if f.adjust != nil {
		f.adjust(request)
	}
	f.sent++
	return kafkatest.Do[R](f.conns[f.sent%len(f.conns)], request)
}

func (f *fixture) exec(statement string) {
	_, err := f.Env.DB.Pool().Exec(f.Context(), statement)
	require.NoError(f, err)
}

func (f *fixture) count(from string) int {
	n, err := pg.ReadValue[int](f.Context(), f.Env.DB, "select count(*) from "+from)
	require.NoError(f, err)
	return n
}

// age moves all transactions into the past.
func (f *fixture) age(interval string) {
	f.exec("update waggle.kafka_transaction set changed_at = changed_at - interval '" + interval + "'")
}

// hold runs a statement in a transaction, which the result commits once so many sessions wait for a lock.
func (f *fixture) hold(statement string) func(waiting int) {
	conn, err := pgx.Connect(f.Context(), f.URL)
	require.NoError(f, err)
	f.Cleanup(func() { _ = conn.Close(context.Background()) })
	_, err = conn.Exec(f.Context(), "begin; "+statement)
	require.NoError(f, err)

	return func(waiting int) {
		const sessions = "pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'"
		require.Eventually(f, func() bool { return f.count(sessions) >= waiting }, 15*time.Second, time.Millisecond)
		_, err = conn.Exec(f.Context(), "commit")
		require.NoError(f, err)
	}
}

// popped consumes "out" as an HTTP consumer does.
func (f *fixture) popped() []string { return f.Consume(f.T, broker.DefaultTenant, "out") }

// requireNothingLeft runs the leader's jobs first.
func (f *fixture) requireNothingLeft() {
	f.Helper()
	fenced, resign := f.Lead(f.T)
	defer resign()
	_, _, err := kafkatxn.Expire(f.Context(), f.Env, fenced)
	require.NoError(f, err)
	for more := true; more; {
		_, more, err = fenced.Purge(f.Context())
		require.NoError(f, err)
	}

	for _, rows := range []string{
		"segment where partition_id < 0", "purge", "kafka_transaction_offset",
		"kafka_transaction_partition where added", "kafka_transaction where state = 'Ongoing'",
	} {
		require.Zero(f, f.count("waggle."+rows), rows)
	}
}

// committed returns the offset of group "g" in partition 0 of "in".
func (f *fixture) committed(stable bool) (int64, error) {
	request := &kmsg.OffsetFetchRequest{Version: 7, Group: "g", RequireStable: stable}
	request.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "in", Partitions: []int32{0}}}
	found := do[*kmsg.OffsetFetchResponse](f, request).Topics[0].Partitions[0]
	return found.Offset, kerr.ErrorForCode(found.ErrorCode)
}

func (f *fixture) requireCommitted(want int64) {
	f.Helper()
	offset, err := f.committed(true)
	require.NoError(f, err)
	require.Equal(f, want, offset)
}

// producer writes to "out", and commits offsets of group "g" in "in".
type producer struct {
	*fixture
	id string
	store.Producer
	sequences map[int32]int32
}

func (f *fixture) producer(id string) *producer {
	p := &producer{fixture: f, id: id, Producer: store.Producer{ID: -1, Epoch: -1}}
	require.NoError(f, p.init(10*time.Minute))
	return p
}

func (p *producer) init(timeout time.Duration) error {
	response := do[*kmsg.InitProducerIDResponse](p.fixture, &kmsg.InitProducerIDRequest{
		Version: 4, TransactionalID: &p.id, TransactionTimeoutMillis: int32(timeout.Milliseconds()),
		ProducerID: p.ID, ProducerEpoch: p.Epoch,
	})
	if response.ErrorCode == 0 {
		p.Producer = store.Producer{ID: response.ProducerID, Epoch: response.ProducerEpoch}
		p.sequences = map[int32]int32{}
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

// add returns the error of the first partition.
func (p *producer) add(partitions ...int32) error {
	response := do[*kmsg.AddPartitionsToTxnResponse](p.fixture, &kmsg.AddPartitionsToTxnRequest{
		Version: 3, TransactionalID: p.id, ProducerID: p.ID, ProducerEpoch: p.Epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "out", Partitions: partitions}},
	})
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

// batch returns the request for the producer's next records.
func (p *producer) batch(partition int32, values ...string) *kmsg.ProduceRequest {
	batch := kafkatest.Batch(kafkatest.Values(values...)...)
	batch.Attributes = 1 << 4
	batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence = p.ID, p.Epoch, p.sequences[partition]
	p.sequences[partition] += int32(len(values))

	request := kafkatest.Produce("out", partition, kafkatest.Encode(batch))
	request.TransactionID = &p.id
	return request
}

func plain(values ...string) *kmsg.ProduceRequest {
	return kafkatest.Produce("out", 0, kafkatest.Encode(kafkatest.Batch(kafkatest.Values(values...)...)))
}

// produce requires the given error, and returns the offset.
func (f *fixture) produce(request *kmsg.ProduceRequest, want error) int {
	f.Helper()
	result := do[*kmsg.ProduceResponse](f, request).Topics[0].Partitions[0]
	require.Equal(f, want, kerr.ErrorForCode(result.ErrorCode), *cmp.Or(result.ErrorMessage, new("")))
	return int(result.BaseOffset)
}

// send adds partition 0 and produces to it.
func (p *producer) send(values ...string) int {
	p.Helper()
	require.NoError(p, p.add(0))
	return p.produce(p.batch(0, values...), nil)
}

func (p *producer) addGroup(group string) error {
	return kerr.ErrorForCode(do[*kmsg.AddOffsetsToTxnResponse](p.fixture, &kmsg.AddOffsetsToTxnRequest{
		Version: 3, TransactionalID: p.id, ProducerID: p.ID, ProducerEpoch: p.Epoch, Group: group,
	}).ErrorCode)
}

func (p *producer) offsetAs(member string, generation int32, offset int64) error {
	partitions := []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}
	response := do[*kmsg.TxnOffsetCommitResponse](p.fixture, &kmsg.TxnOffsetCommitRequest{
		Version: 3, TransactionalID: p.id, ProducerID: p.ID, ProducerEpoch: p.Epoch,
		Group: "g", MemberID: member, Generation: generation,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "in", Partitions: partitions}},
	})
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

func (p *producer) sendOffset(offset int64) {
	p.Helper()
	require.NoError(p, p.addGroup("g"))
	require.NoError(p, p.offsetAs("", -1, offset))
}

func (p *producer) endRequest(commit bool) *kmsg.EndTxnRequest {
	return &kmsg.EndTxnRequest{
		Version: 3, TransactionalID: p.id, ProducerID: p.ID, ProducerEpoch: p.Epoch, Commit: commit,
	}
}

func (p *producer) end(commit bool) error {
	return kerr.ErrorForCode(do[*kmsg.EndTxnResponse](p.fixture, p.endRequest(commit)).ErrorCode)
}
