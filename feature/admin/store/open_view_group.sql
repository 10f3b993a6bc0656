-- FindOpenGroup: the group $3 of the queue $2 of tenant $1, and the ID of the partition called $4, or 0. Locks nothing.
select q.id, g.id, coalesce(nullif(g.delivery, 'unset'), 'partition'), coalesce(p.id, 0), clock_timestamp()
from waggle.queue q
join waggle.consumer_group g on g.queue_id = q.id and g.name = $3
left join waggle.partition p on p.queue_id = q.id and p.name = $4
where q.tenant = $1 and q.name = $2
