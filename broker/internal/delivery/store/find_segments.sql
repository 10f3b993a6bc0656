-- FindSegments: the segments of partition $1 that hold any of the offsets $2, without bodies. Locks nothing.
select distinct $1::bigint, s.base_offset, s.created_at, s.count, s.size
from unnest($2::bigint[]) as i (wanted)
cross join lateral (
  select s.base_offset, s.created_at, s.count, s.size from waggle.segment s
  where s.partition_id = $1 and s.base_offset <= i.wanted order by s.base_offset desc limit 1
) s
where s.base_offset + s.count > i.wanted
order by s.base_offset
