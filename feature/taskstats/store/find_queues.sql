-- FindQueues: those of the queues $2 of tenant $1 whose group tasks has key or message delivery. Locks nothing.
select q.id, q.tenant, q.name, q.version, g.id, now()
from unnest($2::text[]) as i (name)
cross join lateral (select * from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = i.name order by q.tenant limit 1) q
cross join lateral (select g.id from waggle.consumer_group g where g.queue_id = q.id and g.name = 'tasks' limit 1) g
where g.id < 0
