-- FindReplayed: the latest job of queue $1, in one of the partitions named $3, that has transaction ID $4 and is being replayed for
-- group $2 alone. $5 is its message ID, or null for any. It reads the group's pending replays, but no suspended job. Locks nothing.
select r.partition_id, r.record_offset, p.name
from (
  (select r.* from waggle.replay r where r.queue_id = $1 and r.group_name = $2 and r.due_at < 'infinity' order by r.due_at)
  union all
  (select r.* from waggle.replay r where r.queue_id = $1 and r.group_name = $2 and r.due_at is null order by r.due_at, r.id)
  offset 0
) r
cross join lateral (select p.name from waggle.partition p where p.id = r.partition_id limit 1) p
where r.transaction_id = $4 and r.message_id = coalesce($5::uuid, r.message_id) and p.name = any ($3::text[])
order by array_position($3::text[], p.name::text), r.record_offset desc limit 1
