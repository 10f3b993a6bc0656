-- QueueInsert, under the group's lock: the step $3 of job $2 in queue $1. Unless it is stored, it is inserted with kind $6, a body $7
-- that $8 says is encrypted and that has $9 bytes as text, a duration $10, a timeout $11 (null for a step) and awaits $12. The job is
-- at offset $5 of partition $4. No row is returned if it would exceed $13 steps or $14 bytes. A body of over $15 bytes is left out.
-- If the job has the mark $16, nothing is stored, and that is returned.
with stored as materialized (
  select s.name, s.kind, s.state, s.sealed, s.body, s.started_at, s.ended_at, s.deadline, s.awaits
  from (values (1, $16::text), (2, $3::text)) as i (turn, name)
  cross join lateral (select s.* from waggle.job_step s where s.queue_id = $1 and s.job = $2 and s.name = i.name limit 1) s
  order by i.turn limit 1
), counted as (
  insert into waggle.stepped_job as j (queue_id, job, partition_id, record_offset, check_at, steps, bytes)
  select $1, $2, $4::bigint, $5::bigint, now() + interval '1 day', 1, $9::int where not exists (select from stored)
  on conflict (queue_id, job) do update
  set partition_id = excluded.partition_id, record_offset = excluded.record_offset, steps = j.steps + 1, bytes = j.bytes + excluded.bytes
  where j.steps < $13::int and j.bytes + excluded.bytes <= $14::int
  returning j.steps
), inserted as (
  insert into waggle.job_step as s (queue_id, job, name, ordinal, kind, state, sealed, body, started_at, ended_at, deadline, awaits)
  select $1, $2, $3, c.steps, $6::text,
         case when $6 = 'error' then 'failed' when $11::interval is null then 'completed' else 'waiting' end, $8::boolean, $7::bytea,
         statement_timestamp() - $10::interval, case when $11 is null then statement_timestamp() end, statement_timestamp() + $11,
         $12::text
  from counted c
  returning s.name, s.kind, s.state, s.sealed, s.body, s.started_at, s.ended_at, s.deadline, s.awaits
)
select name, kind, state, sealed, case when octet_length(body) <= $15::int then body end, started_at, ended_at, deadline, awaits
from (select * from stored union all select * from inserted) s
