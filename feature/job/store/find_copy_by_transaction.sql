-- FindReplayed: the latest copy of the latest job of queue $1 and group $2, in one of the partitions named $3, whose transaction ID
-- has the hash $4. $5 is its message ID, or null for any. Locks nothing.
select r.copy_partition_id, r.copy_offset, p.name
from waggle.replayed_job r
cross join lateral (select p.name from waggle.partition p where p.id = r.copy_partition_id limit 1) p
where r.queue_id = $1 and r.transaction_hash = $4
  and (r.group_name = $2 and r.partition = any ($3::text[]) and r.message_id = coalesce($5::uuid, r.message_id)) is true
order by r.partition_id + 0 desc, r.record_offset desc limit 1
