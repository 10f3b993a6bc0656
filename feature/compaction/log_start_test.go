package compaction_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
)

func TestCompactionFollowsALogStartInsideASegment(t *testing.T) {
	f := newFixture(t, nil, nil)
	f.push("0", "a=1", "b=1", "c=1")
	partition := broker.TopicPartition{Topic: queueName}
	_, err := f.plane.Env.Broker.DeleteRecords(t.Context(), f.tenant, partition, 1)
	require.NoError(t, err)

	// First from the unindexed tail, then from the index.
	for range 2 {
		require.Equal(t, "none", f.latest("a"))
		require.Equal(t, "1", f.latest("b"))
		f.settle()
	}

	f.push("0", "b=2")
	f.settle()
	require.Equal(t, []string{"0:a=1", "2:c=1", "3:b=2"}, f.stored("0"))
	require.Equal(t, "1", f.latest("c"))
}
