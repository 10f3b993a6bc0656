-- FindReplay: the replay of group $1 at offset $3 of partition $2. The payload comes only if it begins with metadata. Needs schema
-- step 16. Locks nothing.
select r.group_name, r.message_id, r.transaction_id, r.sealed, case when substring(r.payload for 1) = '\x00'::bytea then r.payload end,
       substring(r.error for 1024)
from waggle.consumer_group g
cross join lateral (
  select * from waggle.replay r where r.partition_id = $2 and r.group_name = g.name and r.record_offset between $3 and $3
  order by r.record_offset limit 1
) r
where g.id = $1
