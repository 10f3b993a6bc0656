-- Repair: ends the sleeps and waits of jobs, also of those that were suspended after the step. wakes_at becomes the present, because
-- the poll for deadlines does not look back. It skips locked groups and share-locks the others, so no job is suspended with the old
-- deadline meanwhile.
-- scans job_step: it runs only after the clock was set back, when any row may be affected
with ended as (
  update waggle.job_step set deadline = $1::timestamptz + (deadline - started_at), started_at = $1
  where ctid = any (array(
    select ctid from waggle.job_step s
    where state = 'waiting' and started_at > clock_timestamp() + interval '2 seconds'
      and $1::timestamptz + (deadline - started_at) <= now()
      and (select true from waggle.consumer_group g where g.queue_id = s.queue_id and g.name = 'tasks' for share skip locked)
    limit 20000 for no key update skip locked))
  returning queue_id, job
), due as (
  update waggle.replay set wakes_at = least(wakes_at, now())
  where ctid = any (array(
    select r.ctid from ended e
    cross join lateral (
      select r.ctid from waggle.replay r where r.job = e.job and (r.queue_id = e.queue_id and r.due_at = 'infinity') is true offset 0
    ) r))
)
select min($1::timestamptz + (deadline - started_at)) from waggle.job_step
where state = 'waiting' and started_at > clock_timestamp() + interval '2 seconds'
