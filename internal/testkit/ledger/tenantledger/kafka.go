package tenantledger

import (
	"context"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"waggle/api/kafka/kafkatest"
)

// dialKafka returns a connection that sends each request once, to one listener. Its versions identify topics by name.
func dialKafka(t testing.TB, address, token string) *kgo.Broker {
	c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.MaxVersions(kversion.V2_8_0()),
		kgo.SASL(plain.Auth{User: "token", Pass: token}.AsMechanism()))
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c.SeedBrokers()[0]
}

func kafkaPartition(p place) (int32, error) {
	number, err := strconv.ParseInt(p.Partition, 10, 32)
	return int32(number), err
}

func (w *worker) produceToKafka(ctx context.Context) error {
	m := w.history.newMessage(w.tenant.pickPartition())
	partition, err := kafkaPartition(m.place)
	if err != nil {
		return err
	}
	batch := kafkatest.Encode(kafkatest.Batch(kmsg.Record{Value: m.encode()}))

	r := w.begin("Kafka produce")
	response, err := kafkatest.Produce(m.Queue, partition, batch).RequestWith(ctx, w.kafka)
	if err != nil {
		return err
	}
	result := response.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
		return err
	}
	w.history.notePush(r, m, result.BaseOffset)
	return nil
}

func (w *worker) fetchFromKafka(ctx context.Context) (err error) {
	from := w.tenant.pickPartition()
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = 1 << 20
	partition.Partition, err = kafkaPartition(from)
	if err != nil {
		return err
	}
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Topics = []kmsg.FetchRequestTopic{
		{Topic: from.Queue, Partitions: []kmsg.FetchRequestTopicPartition{partition}},
	}

	r := w.begin("Kafka fetch")
	response, err := fetch.RequestWith(ctx, w.kafka)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return err
	}

	page, _ := kgo.ProcessFetchPartition(
		kgo.ProcessFetchPartitionOpts{}, &response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	for _, record := range page.Records {
		w.history.noteRead(read{r, decode(record.Value), from, record.Offset})
	}
	return page.Err
}
