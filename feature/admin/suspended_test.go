package admin

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// suspendFirst leaves the job a0 suspended, and returns the ID of its partition.
func (j jobs) suspendFirst() uuid.UUID {
	j.pushOld("p", "a0")
	ack := j.pop(taskinfo.Group, broker.PerKey)["a0"]
	ack.Status = broker.AckDLQ
	j.ack(taskinfo.Group, ack)

	j.exec(`with d as (delete from waggle.dead_letter returning *)
		insert into waggle.replay (queue_id, partition_id, group_name, record_offset, message_id, transaction_id,
			payload, sealed, pushed_at, error, retry_count, key_hash, due_at, job, replayed_at)
		select queue_id, partition_id, group_name, record_offset, message_id, transaction_id, payload, sealed,
			pushed_at, 'removed', 0, 0, 'infinity', gen_random_uuid(), now() - interval '1 hour' from d`)
	return uuid.MustParse(ack.PartitionID)
}

func (j jobs) askDelivery(question DeliveryQuestion) *Delivery {
	question.Queue = "q"
	d, err := j.reader.Delivery(j.Context(), j.tenant, question)
	require.NoError(j, err)
	return d
}

func TestASuspendedJobIsNotLagUntilItIsWoken(t *testing.T) {
	j := setupJobs(t, nil)
	j.suspendFirst()

	requireUnfinished := func(want int64) {
		t.Helper()
		groups, err := j.reader.QueueGroups(t.Context(), j.tenant, "q")
		require.NoError(t, err)
		require.Equal(t, want, groups[0].Lag)
		require.Equal(t, want > 0, groups[0].State == GroupLagging)

		replays, err := j.db.PendingReplays(t.Context(), pg.PendingReplayFilter{}) // for alerts, gauges and doctor
		require.NoError(t, err)
		require.Len(t, replays, int(want))

		d := j.askDelivery(DeliveryQuestion{Group: taskinfo.Group})
		require.Equal(t, want, d.Pending)
		require.Equal(t, want, d.PendingReplays)
		require.Equal(t, want, d.Open.Counts.Ready)
		require.Equal(t, 1-want, d.SuspendedJobs)
		j.requireBacklog(taskinfo.Group, Backlog{Due: want})
	}
	requireUnfinished(0)

	j.exec("update waggle.replay set due_at = now()")
	requireUnfinished(1)

	j.exec("update waggle.replay set due_at = null") // as the round does that opens it
	require.EqualValues(t, 1, j.askDelivery(DeliveryQuestion{Group: taskinfo.Group}).PendingReplays)
}

func TestASuspendedJobDoesNotLookCompleted(t *testing.T) {
	j := setupJobs(t, nil)
	partition := j.suspendFirst()
	j.ack("audit", j.pop("audit", broker.PerKey)["a0"])

	query := MessageGroupsQuery{Partition: partition, ID: "a0", Limit: 10}
	page, err := j.reader.MessageGroups(t.Context(), j.tenant, query)
	require.NoError(t, err)
	require.Equal(t, StateCompleted, page.Groups[0].State)
	require.Equal(t, StateSuspended, page.Groups[1].State)

	isSuspended := func(group string) bool {
		question := DeliveryQuestion{Group: group, Partition: new("p"), TransactionID: new("a0")}
		return j.askDelivery(question).Message.Suspended
	}
	require.True(t, isSuspended(taskinfo.Group))
	require.False(t, isSuspended("audit"))

	j.exec("update waggle.replay set due_at = now()")
	require.False(t, isSuspended(taskinfo.Group))
}

func TestTheCountOfSuspendedJobsIsBoundedAndByTenant(t *testing.T) {
	j := setupJobs(t, nil)
	j.suspendFirst()
	j.exec(`insert into waggle.replay (queue_id, partition_id, group_name, record_offset, message_id, transaction_id,
			payload, sealed, pushed_at, error, retry_count, key_hash, due_at)
		select queue_id, partition_id, group_name, n, message_id, '', '', false, now(), '', 0, 0, due_at
		from waggle.replay, generate_series(1, 1200) n`)
	require.EqualValues(t, 1000, j.askDelivery(DeliveryQuestion{Group: taskinfo.Group}).SuspendedJobs)

	other := j
	other.bundle = &bundle{T: t, db: j.db, tenant: uuid.New(), reader: j.reader}
	other.push("p", "x0")
	other.pop(taskinfo.Group, broker.PerKey)
	require.Zero(t, other.askDelivery(DeliveryQuestion{Group: taskinfo.Group}).SuspendedJobs)
}

func TestAWokenJobHasNoError(t *testing.T) {
	j := setupJobs(t, nil)
	j.suspendFirst()
	lastError := func() string {
		question := DeliveryQuestion{Group: taskinfo.Group, Partition: new("p"), TransactionID: new("a0")}
		return j.askDelivery(question).Message.Open.LastError
	}

	j.exec("update waggle.replay set due_at = now()")
	require.Empty(t, lastError())

	j.exec("alter table waggle.replay drop column job") // a replayed dead letter, before the migration
	require.Equal(t, "removed", lastError())
}

func TestAWokenJobStopsNoPartition(t *testing.T) {
	j := setupJobs(t, nil)
	j.suspendFirst()
	j.exec("update waggle.replay set due_at = now()")
	settings := broker.ConfigureGroupRequest{Tenant: j.tenant, Queue: "q", Group: taskinfo.Group, MaxOpen: new(1)}
	_, err := j.broker.ConfigureGroup(t.Context(), settings)
	require.NoError(t, err)
	require.Len(t, j.pop(taskinfo.Group, broker.PerKey), 1)
	j.pushOld("p", "b1")

	d := j.askDelivery(DeliveryQuestion{Group: taskinfo.Group})
	require.Equal(t, [2]int64{0, 1}, [2]int64{d.Open.Total, d.Open.InFlight})
	require.Nil(t, d.Open.Stop)
	require.Len(t, j.pop(taskinfo.Group, broker.PerKey), 1)
}
