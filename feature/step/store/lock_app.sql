-- LockApp: locks the groups named $3 of the queues $2 of tenant $1, in the order of their IDs. It returns each queue that exists, with
-- its group or 0.
with queues as materialized (
  select q.id, coalesce((select g.id from waggle.consumer_group g where g.queue_id = q.id and g.name = $3 limit 1), 0) as group_id
  from unnest($2::text[]) as i (name)
  cross join lateral (select q.id from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = i.name order by q.tenant limit 1) q
)
select q.id, coalesce(g.id, 0)
from (select * from queues order by group_id) q
left join lateral (
  select g.id from waggle.consumer_group g where g.id >= q.group_id and g.id <= q.group_id order by g.id desc limit 1 for no key update
) g on true
