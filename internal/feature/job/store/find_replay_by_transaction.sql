-- FindReplayed: the latest job of queue $1, in one of the partitions named $3, that has transaction ID $4 and is being replayed for
-- group $2 alone. $5 is its message ID, or null for any. It reads the group's pending replays in those partitions. Locks nothing.
select r.partition_id, r.record_offset, p.name
from unnest($3::text[]) as n (name)
cross join lateral (select p.id, p.name from waggle.partition p where p.queue_id = $1 and p.name = n.name limit 1) p
cross join lateral (
  select r.partition_id, r.record_offset from waggle.replay r
  where r.partition_id = p.id and r.group_name = $2 and r.transaction_id = $4 and r.message_id = coalesce($5::uuid, r.message_id)
  order by r.record_offset desc limit 1
) r
limit 1
