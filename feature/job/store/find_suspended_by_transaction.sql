-- FindReplayed: the latest suspended or woken job of group $2 in queue $1, in one of the partitions named $3, whose transaction ID has
-- the hash $4. $5 is its message ID, or null for any. Locks nothing.
select r.partition_id, r.record_offset, p.name
from (select * from waggle.replay r where r.transaction_hash = $4 offset 0) r
cross join lateral (select p.name from waggle.partition p where p.id = r.partition_id limit 1) p
where r.queue_id = $1 and r.group_name = $2 and p.name = any ($3::text[]) and r.message_id = coalesce($5::uuid, r.message_id)
order by r.record_offset desc limit 1
