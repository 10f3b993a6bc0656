package compaction_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/testkit"
)

func (f *fixture) popJobs() *broker.PopAnswer {
	answer, err := f.plane.Env.Broker.Pop(f.t.Context(), broker.PopRequest{
		Tenant: f.tenant, Queue: queueName, Batch: 10, Delivery: broker.PerKey,
	})
	require.NoError(f.t, err)
	return answer
}

func (f *fixture) failForAnHour(answer *broker.PopAnswer, offset int64) {
	results := f.plane.Env.Broker.Ack(f.t.Context(), f.tenant, broker.QueueMode, []broker.AckItem{{
		PartitionID:   answer.Parts[0].PartitionID.String(),
		TransactionID: answer.Parts[0].Messages[offset].TransactionID,
		Lease:         answer.Lease.String(), Status: broker.AckFailed, Delay: new(time.Hour),
	}})
	require.Empty(f.t, results[0].Error)
}

func TestARemovedMessageFreesItsKey(t *testing.T) {
	f := newFixture(t, nil, nil)
	awaitOnly := func(offset int64) {
		var answer *broker.PopAnswer
		testkit.Eventually(t, "the key's newer message is delivered", func() bool {
			answer = f.popJobs()
			return answer != nil
		})
		require.Equal(t, []int64{offset}, answer.Parts[0].Offsets)
	}

	f.push("p", "waiting=1", "leased=1", "kept=1")
	first := f.popJobs()
	f.failForAnHour(first, 0)
	f.failForAnHour(first, 2)
	f.push("p", "waiting=2", "leased=2")
	require.Nil(t, f.popJobs())

	f.settle()
	awaitOnly(3)
	f.failForAnHour(first, 1)
	awaitOnly(4)
	require.EqualValues(t, 1, f.number("select committed from waggle.cursor"), "the third message still waits")
}
