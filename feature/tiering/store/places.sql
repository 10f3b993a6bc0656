-- Places: the names and log starts of those of the partitions $1 that exist. Locks nothing.
select p.id, q.tenant, q.name, p.name, coalesce((select l.live_offset from waggle.log_start l where l.partition_id = p.id), 0)
from waggle.partition p join waggle.queue q on q.id = p.queue_id
where p.id = any ($1::bigint[])
