-- FindGroup: group $3 of queue $2 of tenant $1, with the number of its connected workers. Locks nothing.
select q.id, g.name, now(),
       (select count(*) from waggle.group_worker w where w.queue_id = q.id and w.group_name = $3 and w.expires_at > now())
from waggle.queue q
join waggle.consumer_group g on g.queue_id = q.id
where q.tenant = $1 and q.name = $2 and g.name = $3
