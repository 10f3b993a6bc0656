-- FindQueues: those of the queues $2 of tenant $1 that exist, in that order, and whether the group tasks leases their jobs singly.
-- Locks nothing.
select q.id, q.name, q.version, coalesce(g.id < 0, false)
from unnest($2::text[]) with ordinality as i (name, ord)
cross join lateral (select * from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = i.name order by q.tenant limit 1) q
left join lateral (select g.id from waggle.consumer_group g where g.queue_id = q.id and g.name = 'tasks' limit 1) g on true
order by i.ord
