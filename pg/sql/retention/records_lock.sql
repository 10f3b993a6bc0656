-- Records: the segments at offsets $2 of partitions $1, one entry each, if they still have a later format than $3. Locks them in their
-- order; retention waits, appends do not.
select s.partition_id, s.base_offset, s.format, s.count, s.body
from (select * from unnest($1::bigint[], $2::bigint[]) as i (partition_id, base_offset) order by 1, 2) i
cross join lateral (
  select s.partition_id, s.base_offset, s.format, s.count, s.body from waggle.segment s
  where s.partition_id = i.partition_id and s.base_offset = i.base_offset and s.format > $3::smallint
  for no key update
) s
