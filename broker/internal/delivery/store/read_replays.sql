-- ReadReplays: the replays of group $2 at (partition $1, offset $3), in that order. A payload is null once the earlier ones
-- exceed $4 bytes. Locks nothing.
select r.partition_id, r.record_offset, r.message_id, r.transaction_id, coalesce(r.producer_sub, ''), r.pushed_at, r.sealed,
       case when sum(octet_length(r.payload)) over (order by i.ord) - octet_length(r.payload) < $4 then r.payload end
from unnest($1::bigint[], $3::bigint[]) with ordinality as i (partition_id, record_offset, ord)
cross join lateral (
  select * from waggle.replay r
  where r.partition_id = i.partition_id and r.group_name = $2 and r.record_offset between i.record_offset and i.record_offset
  order by r.record_offset desc limit 1
) r
order by i.ord
