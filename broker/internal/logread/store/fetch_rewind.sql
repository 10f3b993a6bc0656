-- FetchRewind: the lowest offset of partition $1, from $2 and below $3, whose segment has a body and was created at $4 or later. No row
-- if there is none. Locks nothing.
--
-- Times do not fall within a partition, so the segment is found by halving the offsets: all segments that begin at or below low are
-- older, and the one that holds high is not, unless high is still $3.
with recursive halving as (
  select $2::bigint - 1 as low, $3::bigint as high
  union all
  select case when m.is_new then h.low else m.middle end, case when m.is_new then m.middle else h.high end
  from halving h
  cross join lateral (
    select x.middle, (
      select s.created_at >= $4::timestamptz from waggle.segment s
      where s.partition_id = $1::bigint and s.base_offset <= x.middle order by s.base_offset desc limit 1) as is_new
    from (select h.low + (h.high - h.low) / 2 as middle) x
  ) m
  where h.high - h.low > 1
), found as materialized (
  select min(high) as first from halving
)
select greatest(s.base_offset, f.first)
from found f
cross join lateral (
  select s.base_offset from waggle.segment s
  where s.partition_id = $1 and s.base_offset < $3 and s.body is not null
    and s.base_offset >= (select max(b.base_offset) from waggle.segment b where b.partition_id = $1 and b.base_offset <= f.first)
  order by s.base_offset limit 1
) s
where f.first < $3
