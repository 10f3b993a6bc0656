-- FindLetter: the latest dead letter of group $2 in queue $1, in one of the partitions named $3, that has transaction ID $4. $5 is its
-- message ID, or null for any. It reads at most the last $6 dead letters of each partition. Locks nothing.
select p.id, d.record_offset, p.name
from unnest($3::text[]) with ordinality as n (name, ord)
cross join lateral (select p.id, p.name from waggle.partition p where p.queue_id = $1 and p.name = n.name limit 1) p
cross join lateral (
  select d.record_offset, d.group_name, d.transaction_id, d.message_id from waggle.dead_letter d
  where d.partition_id = p.id order by d.record_offset desc limit $6::int
) d
where d.group_name = $2 and d.transaction_id = $4 and d.message_id = coalesce($5::uuid, d.message_id)
order by n.ord, d.record_offset desc limit 1
