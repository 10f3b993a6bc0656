package host_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestMessagesWithBadAddressesDoNotHoldBackOthers(t *testing.T) {
	t.Parallel()
	server, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders.eu", "orders.us"))
	require.NoError(t, err)
	t.Cleanup(server.Close)

	// With one slot and this timeout, a send that waited for its missing topic would block the rest.
	file := testkit.ConnectorsFile(t, `
destinations:
  out:
    {type: kafka, queue: q, topic: "orders.{{ payload.region }}", delivery: key, concurrency: 1, timeoutMs: 600000,
     bootstrapServers: %q}`, server.ListenAddrs()[0])
	c := testkit.NewClient(t, testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, file).URLs()...)

	var items []client.Item
	add := func(key, payload string) {
		items = append(items, client.Item{Queue: "q", Key: key, Payload: []byte(payload)})
	}
	for i := range 10 {
		add(fmt.Sprint("missing", i), fmt.Sprintf(`{"region":"missing%d"}`, i))
	}
	for _, payload := range []string{`{}`, `{"region":"eu"}`, `{"region":"e u"}`, `{"region":"us"}`} {
		add("k", payload)
	}
	_, err = c.Push(t.Context(), items)
	require.NoError(t, err)

	seeds := kgo.SeedBrokers(server.ListenAddrs()...)
	consumer, err := kgo.NewClient(seeds, kgo.ConsumeTopics("orders.eu", "orders.us"))
	require.NoError(t, err)
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()

	byTopic := map[string]string{}
	for len(byTopic) < 2 {
		fetches := consumer.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { byTopic[r.Topic] = string(r.Value) })
	}
	require.Equal(t, map[string]string{"orders.eu": `{"region":"eu"}`, "orders.us": `{"region":"us"}`}, byTopic)

	letters, err := c.DeadLetters(t.Context(), client.DeadLetterQuery{Queue: "q"})
	require.NoError(t, err)
	require.Len(t, letters, 2)
	require.Contains(t, fmt.Sprint(letters), "{{ payload.region }}: the value is missing or empty")
	require.Contains(t, fmt.Sprint(letters), "a Kafka topic cannot contain ' '")
}
