package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg"
	"waggle/pg/schema"
)

// suspendReplays gives the pending replays the rows of suspended jobs.
func (j *jobs) suspendReplays() {
	j.changeReplays("update waggle.replay set due_at = 'infinity', job = gen_random_uuid()")
}

func TestSuspendedJobsAreNotPartOfTheLimitOfPendingReplays(t *testing.T) {
	j := newJobs(t, PerKey, 1)
	j.send("abc")
	j.deadLetter(0, 1, 2)
	queue := int64(j.number("select id from waggle.queue"))
	isFull := func(limit int) bool {
		letter := pg.ReplayLetter{
			ID:        int64(j.number("select min(id) from waggle.dead_letter")),
			Partition: int64(j.number("select id from waggle.partition")), Group: "workers",
		}
		result, err := j.brokers[0].db.ReplayForGroups(t.Context(), queue, []pg.ReplayLetter{letter}, limit, nil)
		require.NoError(t, err)
		return result.Full
	}
	addCopies := func(offsets, dueAndJob string) {
		j.changeReplays(`insert into waggle.replay (queue_id, partition_id, group_name, record_offset, message_id,
				transaction_id, payload, sealed, pushed_at, error, retry_count, key_hash, due_at, job)
			select queue_id, partition_id, group_name, n, message_id, '', '', false, now(), '', 0, 0, ` + dueAndJob + `
			from (select * from waggle.dead_letter limit 1) d, generate_series(` + offsets + ") n")
	}

	addCopies("1001, 2000", "'infinity', gen_random_uuid()")
	addCopies("2001, 2100", "now(), gen_random_uuid()")
	require.False(t, isFull(1))
	require.True(t, isFull(1))

	addCopies("3001, 3300", "now(), null")
	addCopies("4001, 4300", "null, null")
	require.True(t, isFull(601))
	require.False(t, isFull(602))
}

func TestSuspendedJobsKeepTheirGroupFromPartitionDelivery(t *testing.T) {
	j := newJobs(t, PerKey, 1)
	j.send("a")
	j.deadLetter(0)
	j.replay(1)
	_, err := j.tryConfigure(ConfigureGroupRequest{Delivery: new(PerPartition)})
	require.ErrorContains(t, err, "1 replayed dead letters")

	j.suspendReplays()
	_, err = j.tryConfigure(ConfigureGroupRequest{Delivery: new(PerPartition)})
	require.ErrorIs(t, err, ErrDeliveryChange)
	require.ErrorContains(t, err, "the group has suspended jobs")
}

func TestSuspendedJobsHoldTheirQueueInItsRecordFormat(t *testing.T) {
	t.Parallel()
	for name, target := range map[string]int{"metadata": 2, "binary": 3} {
		t.Run(name, func(t *testing.T) {
			j := newJobs(t, PerKey, 1)
			sent := binaryItem(0)
			if name == "metadata" {
				sent = item("", "p", 0)
				sent.Metadata = sent.Metadata.WithKey([]byte("k"))
			}
			sent.Queue = "jobs"
			require.Equal(t, Queued, j.brokers[0].Push(t.Context(), DefaultTenant, "", []PushItem{sent})[0].Status)

			request := fromStart("jobs", "workers")
			request.Delivery = PerKey
			answer := j.pop(j.brokers[0], request)
			require.True(t, j.brokers[0].Ack(t.Context(), DefaultTenant, "workers", acksOf(answer, AckDLQ))[0].DLQ)
			_, err := j.brokers[0].PurgeQueue(t.Context(), DefaultTenant, "jobs")
			require.NoError(t, err)
			j.replay(1)

			_, err = j.migration().RecordsDown(t.Context(), schema.Queues{Names: []string{"jobs"}}, target)
			require.NoError(t, err)
			require.ErrorContains(t, j.rewriteRecords(), "dead letters with "+name)

			j.suspendReplays()
			require.ErrorContains(t, j.rewriteRecords(), "the queue has suspended jobs")
		})
	}
}

func TestStoredStepsGoWithTheirQueue(t *testing.T) {
	j := newJobs(t, PerKey, 1)
	j.changeReplays(`with j as (
			insert into waggle.stepped_job select id + n, 1, 0, now(), gen_random_uuid(), 1, 0
			from waggle.queue, generate_series(0, 1) n returning *)
		insert into waggle.job_step (queue_id, job, name, ordinal, kind, state, sealed, body, started_at)
		select queue_id, job, 'charge', 1, 'step', 'completed', false, '1', now() from j`)
	other := j.number("select id + 1 from waggle.queue")

	_, err := j.brokers[0].DeleteQueue(t.Context(), DefaultTenant, "jobs")
	require.NoError(t, err)
	require.Equal(t, other, j.number("select sum(queue_id)::bigint from waggle.stepped_job"))
	require.Equal(t, other, j.number("select sum(queue_id)::bigint from waggle.job_step"))
}
