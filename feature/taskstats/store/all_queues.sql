-- AllQueues: up to $2 queues of all tenants that belong to an app, as in find_queues.sql, and whose groups follow group $1. Reads only
-- the groups with key or message delivery. Locks nothing.
select q.id, q.tenant, q.name, q.version, g.id, now()
from waggle.consumer_group g
cross join lateral (select * from waggle.queue q where q.id = g.queue_id limit 1) q
where g.id > $1 and g.id < 0 and (g.name = 'tasks') is true and q.name ~ '.\.(high|normal|low)$'
order by g.id limit $2
