-- QueueUndoingEnd, under lock_group.sql: deletes the mark $3 of job $2 in queue $1, and the steps whose undos have completed. Those have
-- the prefix $4. The later rows move up, because the number of a job's steps is also its highest ordinal.
with stored as materialized (
  select s.ctid as place, s.name, s.kind, s.state, s.ordinal, octet_length(s.body) as bytes
  from waggle.job_step s where s.queue_id = $1 and s.job = $2
), judged as materialized (
  select s.*, count(*) filter (where s.is_undone) over (order by s.ordinal) as shift
  from (
    select s.*, s.kind = 'step' and $4::text || s.name in (select u.name from stored u where u.kind = 'undo' and u.state = 'completed') as is_undone
    from stored s
  ) s
), forgotten as (
  delete from waggle.job_step where ctid = any (array(select place from judged where is_undone or name = $3::text))
), renumbered as (
  update waggle.job_step s set ordinal = n.ordinal - n.shift
  from judged n where s.ctid = n.place and n.shift > 0 and not n.is_undone and n.name <> $3 and (n.kind, n.state) <> ('undo', 'completed')
)
update waggle.stepped_job j set steps = j.steps - u.steps, bytes = greatest(j.bytes - u.bytes, 0)
from (select count(*) as steps, coalesce(sum(bytes), 0) as bytes from judged where is_undone) u
where j.queue_id = $1 and j.job = $2
