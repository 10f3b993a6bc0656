-- FindTargets: the queues $2 of the tenants $1, and their groups $3 if those have key or message delivery. Locks nothing.
select coalesce(q.id, 0), least(g.id, 0), g.flows is true
from unnest($1::uuid[], $2::text[], $3::text[]) with ordinality as i (tenant, queue, group_name, ord)
left join lateral (
  select q.id from waggle.queue q where q.tenant = any (array[i.tenant]) and q.name = i.queue order by q.tenant limit 1
) q on true
left join lateral (select g.id, g.flows from waggle.consumer_group g where g.queue_id = q.id and g.name = i.group_name limit 1) g on true
order by i.ord
