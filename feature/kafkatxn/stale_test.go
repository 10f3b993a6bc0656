package kafkatxn_test

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/feature/kafkatxn"
)

// delay has a broker read a request, and serve it after two Fetch requests. The result ends the wait, which lasts at
// least a second, and returns the response.
func (f *fixture) delay(request kmsg.Request) func() kmsg.Response {
	fetch := func(millis int32) *kmsg.FetchRequest {
		partitions := []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: 1 << 20}}
		return &kmsg.FetchRequest{
			Version: 4, MaxWaitMillis: millis, MinBytes: 1, MaxBytes: 1 << 20,
			Topics: []kmsg.FetchRequestTopic{{Topic: "in", Partitions: partitions}},
		}
	}
	short, long := fetch(1500), fetch(60_000)

	conn := kafkatest.Dial(f, f.cluster.Brokers[0].Address)
	formatter := kmsg.NewRequestFormatter()
	var frames []byte
	for _, r := range []kmsg.Request{short, long, request} {
		frames = append(frames, formatter.AppendRequest(nil, r, 1)...)
	}
	_, err := conn.Write(frames)
	require.NoError(f, err)
	conn.Receive(short)

	return func() kmsg.Response {
		f.produce(kafkatest.Produce("in", 0, kafkatest.Encode(kafkatest.Batch(kafkatest.Values("0")...))), nil)
		conn.Receive(long)
		return conn.Receive(request)
	}
}

func TestADelayedCommitSparesTheNextTransaction(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	p := f.producer("a")
	p.send("1")
	resume := f.delay(p.endRequest(true))
	require.NoError(t, p.end(true))
	p.send("2")

	response := resume().(*kmsg.EndTxnResponse)
	require.Equal(t, []string{"1"}, f.popped())
	require.Equal(t, kerr.ConcurrentTransactions.Code, response.ErrorCode)
	require.NoError(t, p.end(false))
}

func TestADelayedInitSparesItsOwnProducer(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	resume := f.delay(&kmsg.InitProducerIDRequest{
		Version: 4, TransactionalID: new("a"), TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1,
	})
	p := f.producer("a")
	p.send("1")

	resume()
	require.NoError(t, p.end(true))
}

func TestADelayedCommitEndsItsOwnTransaction(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	p := f.producer("a")
	p.send("1")
	f.age("1 minute")

	resume := f.delay(p.endRequest(true))
	require.Zero(t, resume().(*kmsg.EndTxnResponse).ErrorCode)
	require.Equal(t, []string{"1"}, f.popped())
}

// A broker that was frozen finds the request and the end of its connection together, and cannot tell their age.
func TestARequestOfAClosedConnectionChangesNothing(t *testing.T) {
	f := newFixture(t, kafkatxn.Limits{})
	p := f.producer("a")
	p.send("1")

	release := f.hold("lock table waggle.kafka_transaction")
	conn := kafkatest.Dial(t, f.cluster.Brokers[0].Address)
	conn.Send(p.endRequest(true))
	require.NoError(t, conn.Conn.(*net.TCPConn).CloseWrite())
	release(1)

	conn.Receive(p.endRequest(true))
	require.Empty(t, f.popped())
	require.NoError(t, p.end(false))
}
