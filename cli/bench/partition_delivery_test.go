package bench

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/testkit/featuretest"
)

// BenchmarkPartitionDelivery pushes, pops and acknowledges one batch per operation, without HTTP or background work.
// Its allocations hardly depend on the machine's load, so they compare two commits where times cannot.
func BenchmarkPartitionDelivery(b *testing.B) {
	for _, batch := range []int{1, 100} {
		b.Run(fmt.Sprintf("batch=%d", batch), func(b *testing.B) {
			plane := featuretest.New(b).Env.Broker

			// The first rounds create the queue and the group, and prepare statements.
			round := 0
			for ; round < 50; round++ {
				deliverBatch(b, plane, round, batch)
			}

			b.ReportAllocs()
			for b.Loop() {
				deliverBatch(b, plane, round, batch)
				round++
			}
		})
	}
}

var deliveredPayload = []byte(`"` + strings.Repeat("0123456789abcdef", 16) + `"`)

func deliverBatch(b *testing.B, plane *broker.Broker, round, size int) {
	items := make([]broker.PushItem, size)
	for i := range items {
		items[i] = broker.PushItem{
			Queue: "q", Partition: partitionName(round % partitions), Payload: deliveredPayload,
			TransactionID: fmt.Sprint(round, "-", i), HasTransactionID: true,
		}
	}
	plane.Push(b.Context(), broker.DefaultTenant, "", items)

	answer, err := plane.Pop(b.Context(), broker.PopRequest{
		Tenant: broker.DefaultTenant, Queue: "q", Group: "g", SubscriptionMode: "all", Batch: size,
	})
	require.NoError(b, err)
	require.NotNil(b, answer)
	defer answer.Release()

	part := answer.Parts[0]
	require.Len(b, part.Messages, size)

	partition, lease := part.PartitionID.String(), answer.Lease.String()
	acks := make([]broker.AckItem, size)
	for i := range acks {
		acks[i] = broker.AckItem{TransactionID: part.Messages[i].TransactionID, PartitionID: partition, Lease: lease}
	}

	results := plane.Ack(b.Context(), broker.DefaultTenant, "g", acks)
	require.True(b, results[size-1].Success, results[size-1].Error)
}
