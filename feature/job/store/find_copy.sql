-- FindCopy: the latest copy of group $1's job at offset $3 of partition $2 of queue $4. $5 is its message ID, or null for any.
-- Locks nothing.
select r.copy_partition_id, r.copy_offset, p.name
from waggle.replayed_job r
cross join lateral (select p.name from waggle.partition p where p.id = r.copy_partition_id limit 1) p
where r.partition_id = $2 and r.record_offset = $3 and r.group_name = $1
  and (r.queue_id = $4 and r.message_id = coalesce($5::uuid, r.message_id)) is true
