package kafka

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/feature/connector"
)

func (s *testServer) sender(topic string) connector.Sender {
	sender, err := Driver.Open(&connector.Destination{Connection: s.connection, Topic: topic})
	require.NoError(s.t, err)
	s.t.Cleanup(sender.Close)
	return sender
}

func (s *testServer) read(topic string, count int) []*kgo.Record {
	ctx, cancel := context.WithTimeout(s.t.Context(), testTimeout)
	defer cancel()

	reader := s.client(kgo.ConsumeTopics(topic))
	var records []*kgo.Record
	for len(records) < count {
		fetches := reader.PollFetches(ctx)
		require.NoError(s.t, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

func isPermanent(err error) bool {
	var failure *connector.SendError
	return errors.As(err, &failure) && failure.Permanent
}

func incompressible(size int) []byte {
	body := make([]byte, size)
	_, _ = rand.Read(body)
	return body
}

func TestARefusedBatchRejectsOnlyOversizedMessages(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	require.NoError(t, server.CreateTopic("small", 1, map[string]string{"max.message.bytes": "10000"}))
	sender := server.sender("small")

	const oversized = 100
	errs := make([]error, 201)
	var sending sync.WaitGroup
	for i := range errs {
		m := connector.Message{Body: incompressible(6000)}
		if i == oversized {
			m.Body = incompressible(11_000)
		}
		sending.Go(func() { errs[i] = sender.Send(t.Context(), m) })
	}
	sending.Wait()

	require.True(t, isPermanent(errs[oversized]), errs[oversized])
	errs[oversized] = nil
	require.NoError(t, errors.Join(errs...))
	require.EqualValues(t, 200, server.PartitionInfo("small", 0).HighWatermark)
}

func TestTheTopicDecidesTheSizeLimit(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	require.NoError(t, server.CreateTopic("large", 1, map[string]string{"max.message.bytes": "10000000"}))
	m := connector.Message{Body: incompressible(2_000_000)}

	require.NoError(t, server.sender("large").Send(t.Context(), m))
	require.True(t, isPermanent(server.sender("t").Send(t.Context(), m)))
}

func TestAnInvalidRecordIsPermanentOnlyOnItsOwn(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	sender := server.sender("t")

	server.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.InvalidRecord})
	require.NoError(t, sender.Send(t.Context(), connector.Message{}))

	server.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.InvalidRecord, Count: 2})
	require.True(t, isPermanent(sender.Send(t.Context(), connector.Message{})))
}

func TestKeylessMessagesOfAPartitionStayTogetherAndInOrder(t *testing.T) {
	t.Parallel()
	server := newServer(t, kfake.SeedTopics(8, "wide"))
	senders := []connector.Sender{server.sender("wide"), server.sender("wide")}

	const partitions, each = 6, 10
	for i := range each {
		for partition := range partitions {
			body := append([]byte{byte(partition), byte(i)}, make([]byte, 20_000)...)
			m := connector.Message{Partition: fmt.Sprint("p", partition), Body: body}
			require.NoError(t, senders[i%2].Send(t.Context(), m))
		}
	}

	homes := map[byte]int32{}
	counts := map[byte]byte{}
	used := map[int32]bool{}
	for _, r := range server.read("wide", partitions*each) {
		partition, i := r.Value[0], r.Value[1]
		if counts[partition] == 0 {
			homes[partition] = r.Partition
		}
		require.Nil(t, r.Key)
		require.Equal(t, homes[partition], r.Partition)
		require.Equal(t, counts[partition], i)

		counts[partition]++
		used[r.Partition] = true
	}
	require.Greater(t, len(used), 1)
}

func TestKeysArePartitionedAsByTheDefaultPartitioner(t *testing.T) {
	t.Parallel()
	server := newServer(t, kfake.SeedTopics(7, "wide"))
	sender := server.sender("wide")
	for i := range 50 {
		require.NoError(t, sender.Send(t.Context(), connector.Message{Key: fmt.Sprint("key", i*i*i), Partition: "p"}))
	}

	standard := server.client()
	for _, sent := range server.read("wide", 50) {
		reference, err := standard.ProduceSync(t.Context(), &kgo.Record{Topic: "wide", Key: sent.Key}).First()
		require.NoError(t, err)
		require.Equal(t, reference.Partition, sent.Partition)
	}
}
