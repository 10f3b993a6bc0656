-- ForgetSteps, under the locks of the groups tasks of the queues $1: locks those of the dead letters $2 that still exist, and deletes
-- the steps of their jobs $3 in these queues. After a seek, such a job can also be suspended. Its deadline becomes the present,
-- because nothing else would end a wait that has no row. The job keeps its row in stepped_job, so that a repeated copy lists it.
with restarted as materialized (
  select distinct q.queue_id, j.job
  from (
    select i.job from unnest($2::bigint[], $3::uuid[]) as i (letter, job)
    cross join lateral (select from waggle.dead_letter d where d.id between i.letter and i.letter order by d.id limit 1 for update) d
    offset 0
  ) j
  cross join unnest($1::bigint[]) as q (queue_id)
), steps as (
  delete from waggle.job_step s using restarted r where s.queue_id = any (array[r.queue_id]) and s.job = r.job
), jobs as (
  update waggle.stepped_job s set steps = 0, bytes = 0 from restarted r where s.queue_id = any (array[r.queue_id]) and s.job = r.job
)
update waggle.replay set wakes_at = least(wakes_at, clock_timestamp())
where ctid = any (array(
  select s.ctid from restarted r
  cross join lateral (
    select s.ctid from waggle.replay s where s.job = r.job and (s.queue_id = r.queue_id and s.due_at = 'infinity') is true offset 0
  ) s))
