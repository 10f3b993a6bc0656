-- TenantQueues: the first $3 queues of tenant $1 that belong to an app, as in find_queues.sql. $2 limits them; see grant.Inspectable.
-- Locks nothing.
select q.id, q.tenant, q.name, q.version, g.id, now()
from waggle.queue q
cross join lateral (select g.id from waggle.consumer_group g where g.queue_id = q.id and g.name = 'tasks' limit 1) g
where q.tenant = $1 and q.name ~ '.\.(high|normal|low)$' and ($2::text[] is null or q.name like any ($2)) and g.id < 0
order by q.name limit $3
