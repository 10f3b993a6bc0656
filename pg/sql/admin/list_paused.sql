-- ListPaused: the paused queues of tenant $1, with a null group, and its paused groups. Reads no partition; locks nothing.
-- The settings are read as in list_groups.sql.
-- $2 limits the queues; see grant.Inspectable.
with queues as materialized (
  select q.id, q.name, q.options @> '{"paused": true}' as paused from waggle.queue q where q.tenant = $1
    and ($2::text[] is null or q.name like any ($2))
)
select q.name, null::text from queues q where q.paused
union all
select q.name, g.name
from queues q
cross join lateral (select * from waggle.consumer_group g where g.queue_id = q.id order by g.name offset 0) g
where to_jsonb(g) @> '{"paused": true}'
order by 1, 2
