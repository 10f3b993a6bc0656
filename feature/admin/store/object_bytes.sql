-- ObjectBytes: the size of the objects that each of the queues $1 uses. Reads no segment, and locks nothing.
select queue_id, sum(size)::bigint from waggle.object where queue_id = any ($1::bigint[]) and delete_after is null group by queue_id
