-- MessageDelivery: those of tenant $1's queues $3 in which group $2 has key or message delivery. Locks nothing.
select q.name
from (select distinct unnest($3::text[]) as name) i
cross join lateral (select q.id, q.name from waggle.queue q where q.tenant = $1 and q.name = i.name limit 1) q
cross join lateral (select c.id from waggle.consumer_group c where c.queue_id = q.id and c.name = $2 limit 1) c
where c.id < 0
