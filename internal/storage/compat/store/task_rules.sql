-- Probe: the tasks with a limit or a pause, each named APP.TASK once for all queues of its app. $2 matches the end of such a queue.
-- scans task: a probe checks the whole installation
select q.tenant, '', regexp_replace(q.name, $2::text, '') || '.' || t.name,
       array_remove(array[case when bool_or(t.concurrency > 0 or t.rate_per_second > 0) then 'limit' end,
                          case when bool_or(t.paused) then 'pause' end], null),
       count(*) over ()
from waggle.task t
cross join lateral (select q.tenant, q.name from waggle.queue q where q.id = t.queue_id limit 1) q
where t.paused or t.concurrency > 0 or t.rate_per_second > 0
group by 1, 3 order by 1, 3 limit $1::int
