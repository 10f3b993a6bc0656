-- QueueSuspend, under the lock of group $4: stores job $2 of queue $1 as a replay, which is suspended if all its waits $3 last, and
-- otherwise due. It returns the time until their first deadline, or null. The poller of flows follows only jobs that are marked.
with wait as materialized (
  select case when count(*) = cardinality($3::text[]) then min(s.deadline) end as deadline
  from unnest($3::text[]) as i (name)
  cross join lateral (select s.* from waggle.job_step s where s.queue_id = $1 and s.job = $2 and s.name = i.name limit 1) s
  where s.state = 'waiting' and s.ended_at is null and s.deadline > statement_timestamp()
), stored as (
  insert into waggle.replay (queue_id, job, partition_id, record_offset, group_name, message_id, transaction_id, producer_sub, payload,
                             sealed, pushed_at, error, retry_count, task, key_hash, transaction_hash, attempts, failures, expiries,
                             wakes_at, due_at, replayed_at)
  select $1, $2, $5::bigint, $6::bigint, $7::text, $8::uuid, $9::text, nullif($10::text, ''), $11::bytea,
         $12::boolean, $13::timestamptz, $14::bytea, $19::int, $15::text, $16::bigint, $17::bigint, $18::int, $19::int, 0,
         w.deadline, case when w.deadline is null then statement_timestamp() else 'infinity' end, statement_timestamp()
  from wait w
  on conflict (partition_id, group_name, record_offset) do update
  set job = excluded.job, payload = excluded.payload, sealed = excluded.sealed, error = excluded.error,
      retry_count = excluded.retry_count, task = excluded.task, transaction_hash = excluded.transaction_hash,
      attempts = excluded.attempts, failures = excluded.failures, expiries = excluded.expiries,
      wakes_at = excluded.wakes_at, due_at = excluded.due_at, replayed_at = excluded.replayed_at
), moved as (
  update waggle.stepped_job j set partition_id = $5, record_offset = $6
  where j.queue_id = $1 and j.job = $2 and ((j.partition_id, j.record_offset) <> ($5, $6)) is true
), revived as (
  -- The job has become a dead letter, and was read again: by a new group, or after the seek of an earlier release.
  delete from waggle.dead_letter
  where ctid = (select d.ctid from waggle.dead_letter d
                where d.partition_id = $5 and d.record_offset between $6 and $6 and d.group_name = $7 and (d.error = $14) is true
                order by d.record_offset limit 1 for update skip locked)
), marked as (
  update waggle.flow_job j set state = case when w.deadline is null then 'replayed' else 'running' end
  from wait w
  where j.ctid = (select f.ctid from waggle.flow_job f where f.group_id = $4 and f.partition_id = $5 and f.record_offset = $6 limit 1)
    and (j.state = case when w.deadline is null then 'running' else 'replayed' end) is true
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), $1::bigint), 'null' from wait w where w.deadline is null on conflict do nothing
)
select w.deadline - statement_timestamp() from wait w
