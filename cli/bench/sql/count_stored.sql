-- How many messages the log of queue $1 holds (countStored). Locks nothing.
select coalesce(sum(s.count), 0)::bigint
from waggle.segment s join waggle.partition p on p.id = s.partition_id join waggle.queue q on q.id = p.queue_id
where q.name = $1::text
