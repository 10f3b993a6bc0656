-- CancelledWithin: the messages that the groups $1 cancelled before reading them, at the offsets [$3, $4) of the partitions $2.
-- Locks nothing.
select m.group_id, m.partition_id, m.record_offset
from unnest($1::bigint[], $2::bigint[], $3::bigint[], $4::bigint[]) as r (group_id, partition_id, low, high)
cross join lateral (
  select * from waggle.cancelled_message m
  where m.group_id = r.group_id and m.partition_id = r.partition_id and m.record_offset >= r.low and m.record_offset < r.high offset 0
) m
