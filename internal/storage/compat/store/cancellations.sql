-- Probe: the groups with a cancelled job that is leased or unread.
-- scans consumer_group: a probe checks the whole installation
select q.tenant, q.name, g.name, '{}'::text[], count(*) over ()
from waggle.consumer_group g
cross join lateral (select q.tenant, q.name from waggle.queue q where q.id = g.queue_id limit 1) q
where g.cancels and coalesce(
  (select true from waggle.open_message m where m.group_id = g.id and m.cancelled limit 1),
  (select true from waggle.cancelled_message m
   cross join lateral (select from waggle.partition p where p.id = m.partition_id limit 1) p
   left join lateral (select * from waggle.cursor c where c.partition_id = m.partition_id and c.group_id = g.id limit 1) c on true
   where m.group_id = g.id and m.record_offset > greatest(c.committed, c.attempt_offset, -1) limit 1))
order by q.tenant, q.name, g.name limit $1::int
