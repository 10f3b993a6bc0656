-- FindSegments: the segments that hold the records at (partition $1, offset $2), without bodies, in the order of those records.
-- Locks nothing.
select i.partition_id, s.base_offset, s.created_at, s.count, s.size
from unnest($1::bigint[], $2::bigint[]) with ordinality as i (partition_id, wanted, ord)
cross join lateral (
  select s.base_offset, s.created_at, s.count, s.size from waggle.segment s
  where s.partition_id = i.partition_id and s.base_offset <= i.wanted order by s.base_offset desc limit 1
) s
where s.base_offset + s.count > i.wanted
group by 1, 2, 3, 4, 5
order by min(i.ord)
