-- ImportSteps, under lock_app.sql: records the jobs $2 of queue $1 at the offsets $4 of partitions $3, and stores the steps $5 to $15
-- of the jobs $16. Of the stored ones, it changes only waits that have not ended, and pauses that have begun again.
-- It returns the jobs whose steps have changed.
with copied as materialized (
  select * from unnest($16::uuid[], $5::int[], $6::text[], $7::text[], $8::text[], $9::text[],
                       $10::timestamptz[], $11::timestamptz[], $12::timestamptz[], $13::bytea[], $14::boolean[], $15::int[])
    as i (job, ordinal, name, kind, state, awaits, started_at, ended_at, deadline, body, sealed, size)
), counted as (
  insert into waggle.stepped_job as j (queue_id, job, partition_id, record_offset, check_at, steps, bytes)
  select $1, i.job, i.partition_id, i.record_offset, now() + interval '1 day', count(*) filter (where c.kind <> 'undo'),
         coalesce(sum(c.size), 0)
  from unnest($2::uuid[], $3::bigint[], $4::bigint[]) as i (job, partition_id, record_offset)
  left join copied c on c.job = i.job
  group by i.job, i.partition_id, i.record_offset
  on conflict (queue_id, job) do update
  set partition_id = excluded.partition_id, record_offset = excluded.record_offset,
      steps = greatest(j.steps, excluded.steps), bytes = greatest(j.bytes, excluded.bytes)
), stored as (
  insert into waggle.job_step as s (queue_id, job, name, ordinal, kind, state, sealed, body, started_at, ended_at, deadline, awaits)
  select $1, c.job, c.name, c.ordinal, c.kind, c.state, c.sealed, c.body, c.started_at, c.ended_at, c.deadline, nullif(c.awaits, '')
  from copied c
  on conflict (queue_id, job, name) do update
  set ordinal = excluded.ordinal, state = excluded.state, sealed = excluded.sealed, body = excluded.body, ended_at = excluded.ended_at,
      started_at = excluded.started_at, deadline = excluded.deadline
  where s.kind = excluded.kind
    and (s.state = 'waiting' and excluded.state <> 'waiting' or s.kind = 'retry' and excluded.started_at > s.started_at)
  returning s.job
)
select distinct job from stored
