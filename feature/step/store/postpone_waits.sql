-- QueueInsert, under the group's lock: puts those of the waits $3 of job $2 in queue $1 that have ended behind every other outcome, because
-- the handler has not seen them. They keep their order.
update waggle.job_step s
set ordinal = greatest(s.ordinal, (select j.steps from waggle.stepped_job j where j.queue_id = $1 and j.job = $2)),
    ended_at = statement_timestamp() + e.turn * interval '1 microsecond'
from (
  select s.place, row_number() over (order by s.ordinal, s.ended_at, i.name) as turn
  from (select distinct unnest($3::text[])) as i (name)
  cross join lateral (
    select s.ctid as place, s.ordinal, s.ended_at, s.state, s.deadline from waggle.job_step s
    where s.queue_id = $1 and s.job = $2 and s.name = i.name limit 1
  ) s
  where s.state <> 'waiting' and s.deadline is not null
) e
where s.ctid = e.place
