-- Probe: the groups of archives. It reads a sample of the rows.
-- scans archive: a probe checks the whole installation
select q.tenant, q.name, a.group_name, '{}'::text[], count(*) over ()
from (select partition_id, group_name from waggle.archive limit 1000) a
cross join lateral (select p.queue_id from waggle.partition p where p.id = a.partition_id limit 1) p
cross join lateral (select q.tenant, q.name from waggle.queue q where q.id = p.queue_id limit 1) q
group by 1, 2, 3 order by 1, 2, 3 limit $1::int
