-- FindUndoable, under lock_group.sql: the jobs with steps that queue $1 has at (partition $2, offset $3). Each comes with its key, the
-- state of its mark $4, whether it has a step to undo, and whether an undo has failed. The names of undos are between $5 and $4. A job may
-- have stored its steps before or after a replay copied it. Locks nothing.
select i.partition_id, i.record_offset, j.job,
       coalesce((select s.state from waggle.job_step s where s.queue_id = $1 and s.job = j.job and s.name = $4::text), ''),
       coalesce(u.has_undos, false), coalesce(u.has_failed, false)
from unnest($2::bigint[], $3::bigint[]) as i (partition_id, record_offset)
cross join lateral (
  select j.job
  from (select i.partition_id, i.record_offset
        union all
        select r.partition_id, r.record_offset from waggle.replayed_job r
        where r.copy_partition_id = i.partition_id and r.copy_offset = i.record_offset
        union all
        select r.copy_partition_id, r.copy_offset from waggle.replayed_job r
        where r.partition_id = i.partition_id and r.record_offset = i.record_offset and r.group_name = 'tasks') p
  cross join lateral (
    select j.job, j.queue_id from waggle.stepped_job j where j.partition_id = p.partition_id and j.record_offset = p.record_offset limit 1
  ) j
  where j.queue_id = $1
  limit 1
) j
cross join lateral (
  select bool_or(s.state <> 'completed') as has_undos, bool_or(s.state = 'failed') as has_failed
  from (select s.state from waggle.job_step s where s.queue_id = $1 and s.job = j.job and s.name > $5::text and s.name < $4 offset 0) s
) u
