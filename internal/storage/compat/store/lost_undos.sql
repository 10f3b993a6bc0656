-- Probe: the queues with a step whose undo has not run.
-- scans job_step: a probe checks the whole installation
select q.tenant, q.name, '', '{}'::text[], count(*) over ()
from (select distinct queue_id from (select queue_id from waggle.job_step where kind = 'undo' and state <> 'completed' limit 1000) s) s
cross join lateral (select q.tenant, q.name from waggle.queue q where q.id = s.queue_id limit 1) q
order by 1, 2 limit $1::int
