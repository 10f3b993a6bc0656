package action_test

import (
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestCountsFollowEachMessage(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.push("q", "a", 70)
	r.otherTenant().create("q")
	require.Len(t, r.first.Consume(t, broker.DefaultTenant, "q"), 70)
	r.requireCounts("q", 70, 0, 0) // there is no group yet, and the other group has no say

	leased := r.lease("q", 66)
	r.push("q", "without a cursor", 5)
	r.sendDelayed("q")
	r.requireCounts("q", 9, 66, 1)
	r.otherTenant().requireCounts("q", 0, 0, 0)

	for _, i := range []int{3, 65} {
		input := &sdk.DeleteMessageInput{QueueUrl: r.url("q"), ReceiptHandle: leased[i].ReceiptHandle}
		_, err := r.writer.DeleteMessage(t.Context(), input)
		require.NoError(t, err)
	}
	r.requireCounts("q", 9, 64, 1)

	release := &sdk.ChangeMessageVisibilityInput{QueueUrl: r.url("q"), ReceiptHandle: leased[20].ReceiptHandle}
	_, err := r.writer.ChangeMessageVisibility(t.Context(), release)
	require.NoError(t, err)
	r.requireCounts("q", 10, 63, 1)

	// The leases end, and no round notices.
	r.exec(`update waggle.open_message set due_at = now() - interval '1 second' where leased`)
	r.requireCounts("q", 73, 0, 1)

	// Retention removes some of the open messages, and then some of the unread ones.
	r.exec(`insert into waggle.log_start select id, 12 from waggle.partition where name = 'a'`)
	r.requireCounts("q", 62, 0, 1)
	r.exec(`update waggle.log_start set live_offset = 68`)
	r.requireCounts("q", 7, 0, 1)
}

func TestCountsApplyTheDelayOfAFIFOQueue(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	require.NoError(t, r.tryCreate("q.fifo", textMap{"FifoQueue": "true", "DelaySeconds": "900"}))
	sizes := []int{1, 5, 1, 1, 9, 2, 1}
	for _, size := range sizes {
		r.push("q.fifo", "0", size)
	}
	r.requireCounts("q.fifo", 0, 0, 20)

	ripe := 0
	for _, size := range sizes {
		r.exec(`update waggle.segment set created_at = created_at - interval '1 hour' where base_offset = $1`, ripe)
		ripe += size
		r.requireCounts("q.fifo", ripe, 0, 20-ripe)
	}

	r.lease("q.fifo", 3)
	r.push("q.fifo", "0", 4)
	r.requireCounts("q.fifo", 17, 3, 4)
}

func TestCountsSkipTheGapsOfCompaction(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.configure("q", map[string]any{"compaction": true})
	for _, size := range []int{2, 3, 4} {
		r.push("q", "0", size)
	}

	r.exec(`update waggle.segment set body = null where base_offset = 2`)
	r.requireCounts("q", 6, 0, 0)
	r.exec(`insert into waggle.log_start select id, 3 from waggle.partition`)
	r.requireCounts("q", 4, 0, 0)
}

func TestCountsOfAGroupThatHTTPHasMade(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	pop := func(request broker.PopRequest) *broker.PopAnswer {
		request.Tenant, request.Group, request.SubscriptionMode = broker.DefaultTenant, broker.SQSGroup, "all"
		request.Wait, request.Timeout = true, 20*time.Second
		answer, err := r.first.Env.Broker.Pop(t.Context(), request)
		require.NoError(t, err)
		t.Cleanup(answer.Release)
		return answer
	}

	r.push("partitioned", "p", 5)
	pop(broker.PopRequest{Queue: "partitioned", Batch: 2, LeaseSeconds: 3600})
	r.requireCounts("partitioned", 3, 2, 0)

	r.push("retried", "p", 5)
	answer := pop(broker.PopRequest{Queue: "retried", Batch: 1, Delivery: broker.PerMessage})
	results := r.first.Env.Broker.Ack(t.Context(), broker.DefaultTenant, broker.SQSGroup, []broker.AckItem{{
		TransactionID: answer.Parts[0].Messages[0].TransactionID, PartitionID: answer.Parts[0].PartitionID.String(),
		Lease: answer.Lease.String(), Status: broker.AckRetry, Delay: new(time.Hour),
	}})
	require.True(t, results[0].Success, results[0].Error)
	r.requireCounts("retried", 4, 0, 1)

	// A group that starts at a time skips what is older in a partition where it has no cursor.
	_, err := r.first.Env.Broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
		Tenant: broker.DefaultTenant, Queue: "late", Group: broker.SQSGroup, SubscriptionMode: "new",
		Delivery: new(broker.PerMessage),
	})
	require.NoError(t, err)
	r.push("late", "p", 3)
	r.exec(`delete from waggle.cursor where partition_id = (select max(id) from waggle.partition)`)
	r.exec(`update waggle.segment set created_at = created_at - interval '1 hour'`)
	r.push("late", "p", 2)
	r.requireCounts("late", 2, 0, 0)
}

func TestCountsSeeAMessageThatFallsDueOnce(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("q")
	r.sendDelayed("q")

	// The count stops at a table that firing does not use.
	holder := testkit.ConnectTo(t, r.first.URL)
	testkit.RunSQL(t, holder, `begin; lock table waggle.replay`)
	var got textMap
	counted := make(chan error, 1)
	go func() {
		var err error
		got, err = r.tryGet("q", "All")
		counted <- err
	}()
	pgtest.AwaitBlocked(t, r.first.URL, holder.PgConn().PID())

	delayed := &delayQueue{T: t, leader: r.first.Timers, conn: testkit.ConnectTo(t, r.first.URL)}
	delayed.pass(time.Hour)
	testkit.RunSQL(t, holder, `rollback`)

	require.NoError(t, <-counted)
	counts := []string{got["ApproximateNumberOfMessages"], got["ApproximateNumberOfMessagesDelayed"]}
	require.ElementsMatch(t, []string{"0", "1"}, counts)
	r.requireCounts("q", 1, 0, 0)
}

func TestCountsIncludeOnlyHeldTimers(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("q")
	r.sendDelayed("q")

	// A client can give a timer the prefix, but cannot end its key with the message's ID.
	r.exec(`update waggle.timer set timer_key = timer_key || 'a'`)
	r.sendDelayed("q")
	r.requireCounts("q", 0, 0, 1)

	r.exec(`update waggle.timer set tenant = gen_random_uuid()`)
	r.requireCounts("q", 0, 0, 0)
}
