-- Probe: the tasks, as APP.TASK, whose list of limits passes the test $3. $2 matches the end of an app's queue.
-- scans task: a probe checks the whole installation
select q.tenant, '', regexp_replace(q.name, $2::text, '') || '.' || t.name, '{}'::text[], count(*) over ()
from waggle.task t
cross join lateral (select q.tenant, q.name from waggle.queue q where q.id = t.queue_id limit 1) q
where t.limits @@ $3::text::jsonpath
group by 1, 3 order by 1, 3 limit $1::int
