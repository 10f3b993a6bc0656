-- ReadAt: the steps of the job at offset $3 of partition $2 in queue $1, in order, each after the job's idempotency key. They may
-- have been stored before a replay copied it there. A body of over $4 bytes is null. Locks nothing.
select j.job, s.name, s.kind, s.state, s.sealed, case when octet_length(s.body) <= $4::int then s.body end, s.started_at, s.ended_at,
       s.deadline, s.awaits
from (
  select j.job
  from (select $2::bigint as partition_id, $3::bigint as record_offset
        union all
        select r.partition_id, r.record_offset from waggle.replayed_job r where r.copy_partition_id = $2 and r.copy_offset = $3) p
  cross join lateral (
    select j.job, j.queue_id from waggle.stepped_job j where j.partition_id = p.partition_id and j.record_offset = p.record_offset limit 1
  ) j
  where j.queue_id = $1
  limit 1
) j
cross join lateral (select * from waggle.job_step s where s.queue_id = $1 and s.job = j.job offset 0) s
order by s.ordinal, s.deadline is not null, s.ended_at, s.name
