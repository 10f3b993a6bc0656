-- MessageDelivery: those of tenant $1's queues $3 in which group $2 has key or message delivery. Locks nothing.
select q.name
from waggle.queue q join waggle.consumer_group c on c.queue_id = q.id and c.name = $2
where q.tenant = $1 and q.name = any ($3::text[]) and c.id < 0
