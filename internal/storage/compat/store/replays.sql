-- Probe: the groups with pending replays. It reads a sample of the rows.
-- scans replay: a probe checks the whole installation
select q.tenant, q.name, s.group_name, '{}'::text[], count(*) over ()
from (select distinct * from (select queue_id, group_name from waggle.replay limit 1000) r) s
cross join lateral (select q.tenant, q.name from waggle.queue q where q.id = s.queue_id limit 1) q
order by 1, 2, 3 limit $1::int
