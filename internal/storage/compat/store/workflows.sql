-- Probe: the queues with a suspended or woken job that has an undo, a message, a repeated step or a renamed wait for a signal.
-- scans replay: a probe checks the whole installation
select q.tenant, q.name, '', '{}'::text[], count(*) over ()
from (
  select distinct queue_id from (
    select r.queue_id from waggle.replay r
    where r.job is not null and (
      select true from waggle.job_step s
      where s.queue_id = r.queue_id and s.job = r.job
        and (s.kind in ('undo', 'undoing', 'receive', 'retry') or s.kind = 'signal' and s.awaits <> s.name)
      limit 1)
    limit 1000
  ) r
) r
cross join lateral (select q.tenant, q.name from waggle.queue q where q.id = r.queue_id limit 1) q
order by 1, 2 limit $1::int
