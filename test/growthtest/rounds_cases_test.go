package growthtest_test

// jobCase gives a leader job the same work at any size.
type jobCase struct {
	// work is SQL that makes rows due. :rows stands for a series n, and :old for a time a year ago. Without it, the
	// job has only to find that it has nothing to do.
	work string
	// sweeps says that the job deletes each of those rows, and must not read them again under a snapshot.
	sweeps bool
	// paged says that a run visits one page of queues or partitions, so that the work may take several runs.
	paged bool
}

// oldSegments appends segments to the partition of a work queue. The statistics pass learns of them through touched.
func oldSegments(queue, body string) string {
	return `insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		select partition_id, nextval('work_id'), :old, 1, 1, '', ` + body + `
		from work, :rows where name = '` + queue + `';
		insert into waggle.touched (partition_id) select partition_id from work;`
}

// jobCases must cover every job of the leader.
var jobCases = map[string]jobCase{
	"retention": {sweeps: true, work: oldSegments("retention", "'x'")},
	"forget_ids": {sweeps: true, work: oldSegments("ids", "null") + `
		insert into waggle.log_start select partition_id, currval('work_id') + 1 from work where name = 'ids'
		on conflict (partition_id) do update set live_offset = excluded.live_offset`},
	"purge": {sweeps: true, work: `insert into waggle.purge values (nextval('work_id'));
		insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
		select currval('work_id'), n, :old, 1, 1, '', 'x' from :rows`},
	"partitions": {work: `with made as (
			insert into waggle.partition (queue_id, name, created_at)
			select queue_id, nextval('work_id'), :old from work, :rows where name = 'ids' returning id)
		insert into waggle.touched (partition_id) select id from made`},
	"statistics": {sweeps: true, work: `insert into waggle.touched (partition_id) select 1 from :rows`},
	// The broker is no older build, for which forget_seeks would scan the dropped ranges.
	"registry": {work: `insert into waggle.broker
		(start_id, name, version, http, mesh, system_needs, system_knows, record_knows, frame_min, frame_max, seen_at)
		values (gen_random_uuid(), 'gone', '', '', '', 1, 1000, 1, 1, 1, :old)`},
	// The job sums the last whole hour, so that hour gets the same queues at both sizes.
	"roll_up": {work: `delete from waggle.queue_metric
		where minutes = 1 and bucket < date_trunc('hour', now()) and queue_id > 50;
		insert into waggle.queue_metric (minutes, bucket, queue_id, broker)
		select 1, date_trunc('hour', now() - interval '65 minutes'), 1, nextval('work_id') from :rows`},
	"metrics": {sweeps: true, work: `insert into waggle.queue_metric (minutes, bucket, queue_id, broker)
		select 1, :old, 1, n from :rows;
		insert into waggle.group_metric select 1, :old, 0, 0, 0, 0, 0, 0, 0, 1, n from :rows`},
	"traces": {sweeps: true, work: `insert into waggle.trace
		select gen_random_uuid(), gen_random_uuid(), 1, 'q', 'p', '', n, 'g', 'info', '', '{a}', :old from :rows`},
	"dead_letters": {sweeps: true, paged: true, work: `insert into waggle.dead_letter (queue_id, partition_id,
			group_name, record_offset, message_id, transaction_id, payload, error, retry_count, pushed_at, failed_at)
		select queue_id, partition_id, 'g', nextval('work_id'), gen_random_uuid(), n, '', '', 0, now(), :old
		from work, :rows where name = 'letters'`},
	"kv_expiry": {sweeps: true, work: `insert into waggle.kv
		select gen_random_uuid(), 'work', n, '', 1, :old, now() from :rows`},
	"job_history": {sweeps: true, paged: true, work: `insert into waggle.message_history
		select -1, 1, nextval('work_id'), 1, 1, :old, null, null, 1,
			false, '', '', '', '' from :rows;
		insert into waggle.cancelled_timer select gen_random_uuid(), 'q', n, now(), :old from :rows;
		insert into waggle.dropped_range select 1, 0, nextval('work_id'), 0, :old, false, 'retention' from :rows;
		insert into waggle.deferred_job (tenant, queue, message_id, ending, expires_at)
		select gen_random_uuid(), 'q', gen_random_uuid(), 'replaced', :old from :rows;
		insert into waggle.unique_job select gen_random_uuid(), gen_random_uuid(), :old, '', '', '', '[]' from :rows;
		insert into waggle.signal (tenant, app, name, stored_at, pending, sealed, request, size, body)
		select gen_random_uuid(), 'app', n, :old, false, false, '', 0, '' from :rows;
		with jobs as (
			insert into waggle.stepped_job (queue_id, partition_id, record_offset, check_at, job, steps, bytes)
			select 0, 0, nextval('work_id'), :old, gen_random_uuid(), 1, 0 from :rows returning job)
		insert into waggle.job_step (queue_id, job, name, ordinal, kind, state, sealed, body, started_at)
		select 0, job, 'charge', 1, 'step', 'completed', false, '', now() from jobs`},
	"source_keys": {sweeps: true, work: `insert into waggle.source_key select gen_random_uuid(), :old from :rows`},
	"sqs_digests": {sweeps: true, work: `insert into waggle.sqs_digest
		select 1, gen_random_uuid(), gen_random_uuid(), :old from :rows`},
	"audit": {sweeps: true, work: `insert into waggle.audit_entry
		select gen_random_uuid(), :old, null, '', '', '', '', '', '', '', '' from :rows`},
	"leases": {sweeps: true, work: `insert into waggle.lease
		select lpad(nextval('work_id')::text, 32, '0')::uuid, '{}', :old from :rows;
		insert into waggle.kafka_group (tenant, name, check_at) values (gen_random_uuid(), 'gone', :old);
		insert into waggle.kafka_transaction
		values (gen_random_uuid(), gen_random_uuid(), 'gone', 0, 0, 0, 0, 'Empty', '1 minute', :old, 1, '{}')`},
	"archives": {paged: true, work: `insert into waggle.archive (partition_id, group_name)
		select 0, n from :rows`},
	"timestamp_blocks": {paged: true, work: `insert into waggle.timestamp_block select 0, n, n + 1, 0 from :rows`},

	"alerts": {paged: true},

	"compaction": {}, "indexes": {}, "mesh_keys": {}, "objects": {}, "records": {}, "tier": {},
}

// loopStatements must name a statement of every loop of the leader.
var loopStatements = map[string]string{
	"timers": "due", "schedules": "next", "size limits": "outdated", "clock": "read", "outbox": "pending",
	"suspended jobs": "poll",
}

// otherLoops do not run in every measurement of a few seconds. TestTasksAndFlows covers those of flows. That of
// children runs when a cancellation or the poll of flows wakes it.
var otherLoops = []string{"flows", "flow outcomes", "flow waits", "children of cancelled jobs"}
