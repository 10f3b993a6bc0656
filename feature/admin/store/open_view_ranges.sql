-- OpenWithin: the rows of the groups $1 that may have open messages at the offsets [$3, $4) of the partitions $2, each with the
-- end of its lease if that is live. Reads all rows of these groups once. Locks nothing.
with held as materialized (
  select o.group_id, o.partition_id, o.first_offset, o.members, o.leased, o.due_at
  from waggle.open_message o where o.group_id = any ($1::bigint[]) and o.partition_id = any ($2::bigint[])
)
select o.group_id, o.partition_id, o.first_offset, o.members, case when o.leased and o.due_at > clock_timestamp() then o.due_at end
from held o
join unnest($1::bigint[], $2::bigint[], $3::bigint[], $4::bigint[]) as r (group_id, partition_id, low, high)
  on r.group_id = o.group_id and r.partition_id = o.partition_id
where o.first_offset < r.high and o.first_offset + 64 > r.low
