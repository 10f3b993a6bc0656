package admin

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnAssignmentIsReadOnlyIfItIsComplete(t *testing.T) {
	t.Parallel()
	assignment := (&kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{
		{Topic: "other", Partitions: []int32{7}}, {Topic: "orders", Partitions: []int32{0, 2}},
	}}).AppendTo(nil)

	require.Equal(t, []int32{0, 2}, assignedPartitions(assignment, "orders"))
	require.Equal(t, []int32{}, assignedPartitions(assignment, "unassigned"))

	const userDataSize = 4
	for length := range len(assignment) - userDataSize {
		require.Nil(t, assignedPartitions(assignment[:length], "orders"), length)
	}
}
