package kafka_test

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/internal/testkit/featuretest"
)

// producers is a topic "t" with two partitions, and a raw connection to each broker.
type producers struct {
	*testing.T
	cluster *kafkatest.Cluster
	conns   []*kafkatest.Conn
}

func newProducers(t *testing.T, brokers int) *producers {
	t.Parallel()
	return producersOn(t, kafkatest.New(t, brokers))
}

func producersOn(t *testing.T, cluster *kafkatest.Cluster) *producers {
	p := &producers{T: t, cluster: cluster}
	p.configure(map[string]any{"keyPartitions": 2})
	for _, b := range cluster.Brokers {
		p.conns = append(p.conns, kafkatest.Dial(t, b.Address))
	}
	return p
}

func (p *producers) broker() *broker.Broker { return p.cluster.Brokers[0].Env.Broker }

func (p *producers) configure(options map[string]any) {
	request := broker.ConfigureRequest{Tenant: broker.DefaultTenant, Queue: "t", Options: options}
	_, err := p.broker().Configure(p.Context(), request)
	require.NoError(p, err)
}

// newBroker connects to one more broker, which has nothing cached.
func (p *producers) newBroker() *kafkatest.Conn {
	cluster := kafkatest.On(p, []*featuretest.Plane{featuretest.Open(p, p.cluster.URL, nil)})
	return kafkatest.Dial(p, cluster.Brokers[0].Address)
}

// log returns the payloads of partition 0.
func (p *producers) log() []string {
	values := []string{}
	for {
		entry := broker.FetchEntry{Queue: "t", Partition: "0", Offset: int64(len(values)), MaxBytes: 64 << 20}
		request := broker.FetchRequest{Tenant: broker.DefaultTenant, Entries: []broker.FetchEntry{entry}}
		answers, release, err := p.broker().Fetch(p.Context(), request)
		require.NoError(p, err)
		for _, record := range answers[0].Records {
			values = append(values, string(record.Payload))
		}
		release()
		if len(answers[0].Records) == 0 {
			return values
		}
	}
}

// sequenced returns a request for partition 0 from an idempotent producer.
func sequenced(id int64, epoch int16, sequence int32, values ...string) *kmsg.ProduceRequest {
	batch := kafkatest.Batch(kafkatest.Values(values...)...)
	batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence = id, epoch, sequence
	return kafkatest.Produce("t", 0, kafkatest.Encode(batch))
}

func unsequenced(values ...string) *kmsg.ProduceRequest { return sequenced(-1, -1, -1, values...) }

// produced returns the offset of a request's only batch as text, or the name of its error.
func produced(response kmsg.Response) string {
	result := response.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if result.ErrorCode != 0 {
		return kerr.TypedErrorForCode(result.ErrorCode).Message
	}
	return strconv.FormatInt(result.BaseOffset, 10)
}

func (p *producers) expect(want string, conn *kafkatest.Conn, request *kmsg.ProduceRequest) {
	p.Helper()
	require.Equal(p, want, produced(kafkatest.Do[kmsg.Response](conn, request)))
}

func TestProduceAcceptsEveryCodec(t *testing.T) {
	p := newProducers(t, 1)
	var want []string
	for _, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(),
		kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		manual := kgo.RecordPartitioner(kgo.ManualPartitioner())
		client := p.cluster.Client(t, kgo.ProducerBatchCompression(codec), manual)
		var records []*kgo.Record
		for range 1500 {
			want = append(want, fmt.Sprint(len(want), strings.Repeat(" compressible", 5)))
			records = append(records, &kgo.Record{Topic: "t", Value: []byte(want[len(want)-1])})
		}

		require.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
		require.EqualValues(t, len(want)-1, records[len(records)-1].Offset)
	}
	require.Equal(t, want, p.log())
}

func TestProducerSequencesAreCheckedOnEveryBroker(t *testing.T) {
	p := newProducers(t, 2)
	a, b := p.conns[0], p.conns[1]
	p.expect("0", a, sequenced(7, 0, 40, "a", "b")) // an unknown producer may start anywhere
	p.expect("0", a, sequenced(7, 0, 40, "a", "b"))
	p.expect("0", b, sequenced(7, 0, 40, "a", "b"))
	p.expect("2", b, sequenced(7, 0, 42, "c"))

	p.expect("2", a, sequenced(7, 0, 42, "c")) // new according to a's cache
	p.expect("3", b, sequenced(7, 0, 43, "d"))
	p.expect("4", a, sequenced(7, 0, 44, "e")) // a gap according to a's cache
	p.expect("5", a, sequenced(8, 0, 0, "f"))
	p.expect("5", b, sequenced(8, 0, 0, "f")) // unknown to b's cache

	p.expect("OUT_OF_ORDER_SEQUENCE_NUMBER", a, sequenced(7, 0, 46, "gap"))
	p.expect("OUT_OF_ORDER_SEQUENCE_NUMBER", a, sequenced(7, 0, 44, "other", "count"))
	p.expect("OUT_OF_ORDER_SEQUENCE_NUMBER", a, sequenced(7, 1, 45, "a new epoch starts at 0"))
	p.expect("6", a, sequenced(7, 1, 0, "g"))
	p.expect("INVALID_PRODUCER_EPOCH", b, sequenced(7, 0, 45, "old"))

	p.expect("7", b, sequenced(9, 0, math.MaxInt32, "h", "i"))
	p.expect("9", a, sequenced(9, 0, 1, "j"))
	p.expect("7", p.newBroker(), sequenced(9, 0, math.MaxInt32, "h", "i"))
	require.Equal(t, strings.Split("abcdefghij", ""), p.log())
}

func TestABrokerLearnsOfOtherProducersWhileItAppends(t *testing.T) {
	p := newProducers(t, 2)
	a, b := p.conns[0], p.conns[1]
	p.expect("0", a, sequenced(1, 0, 0, "a"))
	p.expect("1", b, sequenced(2, 0, 0, "b"))
	p.expect("2", a, sequenced(1, 0, 1, "c")) // moves a's head past b's batch
	p.expect("1", a, sequenced(2, 0, 0, "b"))
	require.Equal(t, []string{"a", "b", "c"}, p.log())
}

func TestPipelinedBatchesKeepTheirOrderAndTheirOffsets(t *testing.T) {
	p := newProducers(t, 1)
	var requests []*kmsg.ProduceRequest
	var offsets, want []string
	for i := range 20 {
		values := make([]string, 1+i%4*700) // some span several segments
		for k := range values {
			values[k] = strconv.Itoa(len(want) + k)
		}
		request := sequenced(1, 0, int32(len(want)), values...)
		requests = append(requests, request, request)
		offsets = append(offsets, values[0], values[0])
		want = append(want, values...)
	}

	var sending sync.WaitGroup
	sending.Go(func() {
		for _, request := range requests {
			p.conns[0].Send(request)
		}
	})
	for i, request := range requests {
		require.Equal(t, offsets[i], produced(p.conns[0].Receive(request)))
	}
	sending.Wait()
	require.Equal(t, want, p.log())

	cold := p.newBroker()
	for i := len(requests) - 10; i < len(requests); i += 2 {
		p.expect(offsets[i], cold, requests[i])
	}
	p.expect("OUT_OF_ORDER_SEQUENCE_NUMBER", cold, requests[len(requests)-12])
}

func TestCopiesThatRaceAreStoredOnce(t *testing.T) {
	p := newProducers(t, 2)
	address := p.cluster.Brokers[0].Address
	conns := []*kafkatest.Conn{p.conns[0], p.conns[1], kafkatest.Dial(t, address), kafkatest.Dial(t, address)}
	pushed := []broker.PushItem{{Queue: "t", Partition: "0", Payload: []byte(`"http"`), HasTransactionID: true}}
	offsets := make([]int, 60)
	for i := range offsets {
		request := sequenced(1, 0, int32(i), strconv.Itoa(i))
		var pushing sync.WaitGroup
		pushed[0].TransactionID = strconv.Itoa(i)
		pushing.Go(func() {
			assert.Equal(t, broker.Queued, p.broker().Push(t.Context(), broker.DefaultTenant, "", pushed)[0].Status)
		})
		for _, conn := range conns {
			conn.Send(request)
		}

		first := produced(conns[0].Receive(request))
		for _, conn := range conns[1:] {
			require.Equal(t, first, produced(conn.Receive(request)))
		}
		pushing.Wait()

		var err error
		offsets[i], err = strconv.Atoi(first)
		require.NoError(t, err)
	}

	log := p.log()
	require.Len(t, log, 2*len(offsets))
	for i, offset := range offsets {
		require.Equal(t, strconv.Itoa(i), log[offset])
	}
}

func TestInitProducerIDIssuesNewIDs(t *testing.T) {
	p := newProducers(t, 1)
	request := kmsg.NewPtrInitProducerIDRequest()
	request.Version = 4
	ids := map[int64]bool{}
	for range 20 {
		response := kafkatest.Do[*kmsg.InitProducerIDResponse](p.conns[0], request)
		require.Zero(t, response.ErrorCode)
		require.Zero(t, response.ProducerEpoch)
		require.GreaterOrEqual(t, response.ProducerID, int64(0))
		ids[response.ProducerID] = true
	}
	require.Len(t, ids, 20)
}

func TestBadProduceRequestsStoreNothing(t *testing.T) {
	p := newProducers(t, 1)
	only := func(r *kmsg.ProduceRequest) *kmsg.ProduceRequestTopicPartition { return &r.Topics[0].Partitions[0] }
	for want, change := range map[string]func(*kmsg.ProduceRequest){
		"UNSUPPORTED_FOR_MESSAGE_FORMAT": func(r *kmsg.ProduceRequest) { only(r).Records[16] = 3 },
		"INVALID_REQUIRED_ACKS":          func(r *kmsg.ProduceRequest) { r.Acks = 2 },
		"INVALID_TOPIC_EXCEPTION":        func(r *kmsg.ProduceRequest) { r.Topics[0].Topic = "a b" },
		"UNKNOWN_TOPIC_OR_PARTITION":     func(r *kmsg.ProduceRequest) { only(r).Partition = 2 },
		"CORRUPT_MESSAGE":                func(r *kmsg.ProduceRequest) { only(r).Records = nil },
	} {
		request := unsequenced("a")
		change(request)
		p.expect(want, kafkatest.Dial(t, p.cluster.Brokers[0].Address), request)
	}
	require.Empty(t, p.log())
}

func TestProduceWithoutAcknowledgement(t *testing.T) {
	p := newProducers(t, 1)
	request := unsequenced("a")
	request.Acks = 0
	p.conns[0].Send(request)
	p.expect("1", p.conns[0], unsequenced("b"))

	request.Topics[0].Topic = "a b"
	p.conns[0].Send(request)
	p.conns[0].RequireClosed()
}
