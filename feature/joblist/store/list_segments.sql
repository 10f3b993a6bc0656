-- ListSegments: for each range from offset $2 and below $3 of partition $1, the last $4 segments that begin before its end, down to
-- the one that holds its start. A body of up to $5 bytes comes with its row. Locks nothing.
select r.ord::int - 1, s.base_offset, s.count, s.created_at, s.format, coalesce(s.stored_bytes, octet_length(s.body), 0),
       case when s.stored_bytes is null and octet_length(s.body) <= $5::int then s.body end
from unnest($1::bigint[], $2::bigint[], $3::bigint[], $4::int[]) with ordinality as r (partition_id, low, high, most, ord)
left join lateral (
  select s.base_offset from waggle.segment s where s.partition_id = r.partition_id and s.base_offset <= r.low
  order by s.base_offset desc limit 1
) f on true
cross join lateral (
  select s.base_offset, s.count, s.created_at, s.format, s.stored_bytes, s.body from waggle.segment s
  where s.partition_id = r.partition_id and s.base_offset >= coalesce(f.base_offset, r.low) and s.base_offset < r.high
  order by s.base_offset desc limit r.most
) s
