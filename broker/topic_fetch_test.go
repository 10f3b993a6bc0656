package broker

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestATopicFetchHoldsItsMemoryUntilItIsReleased(t *testing.T) {
	t.Parallel()
	b := newBundle(t, 1, func(c *Config) { c.FetchBytes = MaxTopicFetchBytes }).brokers[0]
	b.Push(t.Context(), DefaultTenant, "", []PushItem{{Queue: "q", Partition: "0", Payload: []byte("1")}})
	request := TopicFetch{Tenant: DefaultTenant, MaxBytes: 1 << 30}
	request.Entries = []TopicFetchEntry{{TopicPartition: TopicPartition{Topic: "q"}}}

	logs, release, err := b.FetchTopics(t.Context(), request)
	require.NoError(t, err)
	require.Len(t, logs[0].Runs, 1)

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, _, err = b.FetchTopics(ctx, request)
	require.ErrorIs(t, err, context.DeadlineExceeded)

	release()
	_, release, err = b.FetchTopics(t.Context(), request)
	require.NoError(t, err, "it needs all of the memory")
	release()
}
