-- ListPaused: the paused queues of tenant $1, with a null group, and its paused groups. Reads no partition; locks nothing.
-- $2 limits the queues; see grant.Inspectable.
-- scans consumer_group: only the paused ones, through their partial index
select q.name, q.group_name
from (
  select tenant, name, null::text as group_name from waggle.queue where options @> '{"paused": true}'
  union all
  select o.tenant, o.name, g.name
  from (select queue_id, name from waggle.consumer_group where paused offset 0) g
  cross join lateral (select o.tenant, o.name from waggle.queue o where o.id = g.queue_id limit 1) o
) q
where q.tenant = $1 and ($2::text[] is null or q.name like any ($2))
order by 1, 2
