-- Topics: the topics of tenant $1 in which group $2 has partition delivery. Locks nothing.
select q.name
from waggle.queue q join waggle.consumer_group c on c.queue_id = q.id and c.name = $2
where q.tenant = $1 and q.options @> '{"kafka": true}' and c.id > 0
order by q.id
