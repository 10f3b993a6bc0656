-- How many records of queue $1 retention has taken away. Locks nothing.
select coalesce(sum(l.live_offset), 0)::bigint
from waggle.log_start l join waggle.partition p on p.id = l.partition_id join waggle.queue q on q.id = p.queue_id
where q.name = $1::text
