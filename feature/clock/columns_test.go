package clock

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/feature/clock/store"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

// repairedColumns lists time columns by the entry of store.Repairs that handles them after a step back.
var repairedColumns = map[string][]string{
	"cursors":       {"cursor.lease_expires_at", "cursor.stamp"},
	"open_messages": {"open_message.due_at", "open_message.stamp"},
	"replays":       {"replay.due_at", "replay.stamp"},
	"waits":         {"job_step.deadline", "job_step.started_at", "replay.wakes_at"},
	"rates":         {"consumer_group.rate_at"},
	"task_rates":    {"task_rate.taken_at", "task_rate.full_at"},
	"limit_rates":   {"limit_log.taken_at", "limit_log.full_at"},
	"limit_holds":   {"limit_override.held_at", "limit_override.held_until"},
	"kafka_groups": {
		"kafka_group.check_at", "kafka_group.deadline", "kafka_group.not_before", "kafka_member.seen_at",
	},
	"kafka_transactions": {"kafka_transaction.changed_at"},
	"timers":             {"timer.due_at", "timer.stamp"},
	"ticks":              {"timer.created_at"},
	"timer_retries":      {"timer.updated_at"},
	"outbox_delays":      {"outbox.scheduled_at"},
	"kv":                 {"kv.expires_at", "kv.updated_at"},
	"archives":           {"archive.held_until", "archive.stamp"},
	"sqs_digests":        {"sqs_digest.expires_at"},
	"progress":           {"statistics_pass.appended", "installation.mesh_step_at"},
	"job_history":        {"message_history.recorded_at"},
	"workers":            {"group_worker.since", "group_worker.seen_at", "group_worker.expires_at"},
	"cancellations":      {"cancelled_timer.cancelled_at"},
	"replay_lag":         {"replay.replayed_at"},
	"signals":            {"signal.stored_at"},
	"objects":            {"object.created_at"},
}

// otherColumns lists the remaining time columns by their rule.
var otherColumns = map[string][]string{
	"an append time, or a copy of one; it never changes, and holdback and sighting time the waits": {
		"segment.created_at", "dead_letter.pushed_at", "replay.pushed_at", "partition_stat.newest",
		"partition_stat.waiting_since",
	},
	"a position among append times, which stays with them": {
		"consumer_group.start_at", "consumer_group.registered_at", "partition.created_at", "kafka_epoch.started_at",
	},
	"named by a user or producer, and stays as named": {
		"timer.deliver_at", "segment.max_timestamp", "timestamp_block.max_timestamp",
	},
	"set and checked by the brokers' clocks": {"api_key.created_at", "api_key.expires_at", "api_key.used_at"},
	"deleted by age: later after a step back, and Monitor.Guard holds the job after a step forward": {
		"audit_entry.recorded_at", "cancelled_timer.expires_at", "dead_letter.failed_at", "lease.expires_at",
		"source_key.expires_at", "trace.created_at", "trace_name.created_at", "broker_metric.bucket",
		"group_metric.bucket", "queue_metric.bucket", "deferred_job.expires_at", "dropped_range.expires_at",
		"idle_period.since", "idle_period.until", "idle_period.connected_at", "flow.ended_at", "unique_job.check_at",
		"task_metric.bucket", "replayed_job.expires_at", "stepped_job.check_at", "job_mailbox.check_at",
	},
	"a step back delays the deletion, and after a step forward the object store's clock must agree": {
		"object.marked_at", "object.delete_after", "object_beacon.created_at", "object_beacon.inherited_at",
	},
	"tiering and compaction are late or early by the step": {
		"tier_partition.waiting_since", "compaction_index.sweep_at", "compaction_key.created_at",
		"compaction_key.cleared_at", "compaction_removal.since", "compaction_empty.due_at",
	},
	"its owner notices a time in the future and starts again": {
		"compaction_state.discovered_until", "job.next_due", "schedule.next_at", "schedule.last_at",
		"idle_run.seen_at", "idle_run.expires_at", "task_worker.seen_at", "task.registered_at", "schedule.owed_from",
	},
	"stays after a step back, so that a planned time which fires again gets a new ID": {
		"schedule.fired_until",
	},
	"the next heartbeat or store.Record replaces it": {"broker.seen_at", "broker.left_at", "leader_seen.seen_at"},
	"only orders work, all of which is done": {
		"compaction_partition.visited_at", "kafka_member.created_at", "partition_stat.counted_at", "purge.queued_at",
		"flow.ready_at", "child_cancellation.requested_at",
	},
	"records what the clock showed, and no delivery waits for it": {
		"broker.started_at", "consumer_group.created_at", "installation.created_at", "installation.mesh_rotation_at",
		"installation.mesh_rotated_at", "job.last_start", "job.last_success", "job.last_failure",
		"leader.backend_start", "leader.since", "message_history.started_at", "message_history.ended_at",
		"open_message.first_delivered_at", "open_message.redelivered_at", "outbox.created_at", "queue.created_at",
		"schema_step.applied_at", "setting.changed_at", "statistics_pass.pass_at", "stream_query.created_at",
		"stream_query.updated_at", "stream_state.updated_at", "flow.created_at", "job_step.ended_at",
		"job_message.stored_at",
	},
}

// timeColumns finds dates and times, their arrays and ranges, and columns of other types that are named like a time.
const timeColumns = `select c.relname || '.' || a.attname
	from pg_class c join pg_attribute a on a.attrelid = c.oid join pg_type t on t.oid = a.atttypid
	where c.relnamespace = (select relnamespace from pg_class where oid = 'waggle.segment'::regclass)
	  and c.relkind in ('r', 'p') and a.attnum > 0
	  and (t.typcategory = 'D' or t.typname ~ '^_?(time|date|ts.*range)'
	       or a.attname ~ '(_at|stamp|since|until|deadline)$')`

func TestEveryTimeColumnDeclaresARuleForAStepOfTheClock(t *testing.T) {
	t.Parallel()
	columns, err := pg.Read(t.Context(), featuretest.New(t).Env.DB, pgx.RowTo[string], timeColumns)
	require.NoError(t, err)

	declared := map[string]int{}
	for _, rules := range []map[string][]string{repairedColumns, otherColumns} {
		for _, listed := range rules {
			for _, column := range listed {
				declared[column]++
			}
		}
	}

	for _, column := range columns {
		assert.Equal(t, 1, declared[column], "%s needs one entry in repairedColumns or otherColumns: "+
			"what happens if it is written while the database's clock is 8 hours ahead, or behind?", column)
		delete(declared, column)
	}
	assert.Empty(t, declared, "these are not time columns of the schema")
}

func TestDeclaredRepairsExistAndNameTheirColumns(t *testing.T) {
	t.Parallel()
	for name, columns := range repairedColumns {
		assert.True(t, slices.ContainsFunc(store.Repairs, func(r store.Repair) bool { return r.Name == name }), name)
		statement, err := os.ReadFile("store/" + name + ".sql")
		require.NoError(t, err)

		for _, qualified := range columns {
			table, column, _ := strings.Cut(qualified, ".")
			assert.Contains(t, string(statement), "waggle."+table)
			assert.Contains(t, string(statement), column)
		}
	}
}

func TestTimesOfEventsStayUnlessTheClockWasAhead(t *testing.T) {
	t.Parallel()
	for _, corrects := range []bool{false, true} {
		work := new(Monitor).newRepairs(store.Step{Size: -jump, Corrects: corrects})
		repairsLag := slices.ContainsFunc(work.pending, func(r *repair) bool { return r.name == "replay_lag" })
		require.Equal(t, corrects, repairsLag)
	}
}
