package topic

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/contract"
)

func TestUnknownPartitionsCostTwoLookupsAndNoWait(t *testing.T) {
	lookups := 0
	lookup := func(_ context.Context, _ uuid.UUID, _ string, partition int) (Topic, error) {
		lookups++
		if partition >= 2 {
			return Topic{}, contract.ErrUnknownTopic
		}
		return Topic{QueueID: 1, Partitions: 2}, nil
	}

	svc := &Service{timing: DefaultTiming()}
	asked := []TopicPartition{{"t", 7}, {"t", 1}, {"t", -1}, {"t", 2}}
	known, err := svc.lookUpTopics(t.Context(), lookup, contract.DefaultTenant, asked)
	require.NoError(t, err)
	require.Equal(t, []int{1}, known.indexes)
	require.Equal(t, 2, lookups)

	fetch := TopicFetch{Entries: make([]TopicFetchEntry, len(asked)), MaxWait: time.Second}
	require.Zero(t, fetch.read(known, time.Minute).MaxWait)
}
