package host_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/client"
	"waggle/feature/connector"
	"waggle/feature/connector/kafka"
	"waggle/feature/connector/nats"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestAMessageThatWasNotStoredIsDeliveredAgain(t *testing.T) {
	t.Parallel()

	t.Run("kafka", func(t *testing.T) {
		t.Parallel()
		topic := newKafkaTopic(t)
		const file = "sources: {s: {type: kafka, queue: q, topics: [t], groupId: g, bootstrapServers: %q}}"
		source := loadFile(t, file, topic.address).Sources["s"]
		requireRedelivery(t, kafka.Driver, source, func(body []byte) { topic.produce(kgo.SliceRecord(body)) })
	})

	t.Run("nats", func(t *testing.T) {
		t.Parallel()
		peer := natsPeer(t)
		t.Cleanup(peer.start())
		source := loadFile(t, "sources: {s: {type: nats, queue: q, %s}}", peer.source).Sources["s"]
		requireRedelivery(t, nats.Driver, source, peer.prepare)
	})
}

func TestAMisspelledKafkaTopicShowsInTheStatus(t *testing.T) {
	t.Parallel()
	const file = "sources: {s: {type: kafka, queue: q, topics: [t, misspelled], groupId: g, bootstrapServers: %q}}"
	topic := newKafkaTopic(t)
	database := pgtest.New(t, pgtest.Finalized()).URL
	cluster := testkit.StartCluster(t, database, 1, testkit.ConnectorsFile(t, file, topic.address))
	c := testkit.NewClient(t, cluster.URLs()...)

	topic.produce(kgo.StringRecord("1"))
	require.Len(t, testkit.ReceiveMessages(t, c, "q", 1), 1, "the other topic keeps moving")

	testkit.Eventually(t, "the status names the topic", func() bool {
		status, err := c.Admin().Connectors(t.Context())
		return err == nil && slices.ContainsFunc(status.Connectors, func(s client.Connector) bool {
			return strings.Contains(s.LastError, `"misspelled" does not exist`)
		})
	})
}

// requireRedelivery checks that a refused message returns first, and at the same position.
func requireRedelivery(t *testing.T, driver connector.Driver, source *connector.Source, publish func([]byte)) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()

	var received []connector.Message
	refuse := func(_ context.Context, messages []connector.Message) error {
		if len(messages) == 0 {
			return nil
		}
		received = append(received, messages[0])
		return errors.New("not stored")
	}
	for i, body := range []string{"1", "2"} {
		publish([]byte(body))
		for len(received) == i {
			require.Error(t, driver.Consume(ctx, source, refuse))
			require.NoError(t, ctx.Err())
		}
	}

	require.Equal(t, "1", string(received[1].Body))
	require.Equal(t, received[0].Position, received[1].Position)
}
