-- DuePartitions: the $3 partitions of queue $1 that have waited longest, and for at least $2. Locks nothing.
select t.partition_id, t.next_offset, t.skipped_to
from waggle.tier_partition t
where t.queue_id = $1::bigint and t.waiting_since <= now() - $2::interval
order by t.waiting_since limit $3::int
