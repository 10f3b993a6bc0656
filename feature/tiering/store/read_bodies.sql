-- ReadBodies: the segments at the offsets $2 of the partitions $1, with their places in those lists. Locks nothing.
select i.n - 1, s.version, s.format, s.body
from unnest($1::bigint[], $2::bigint[]) with ordinality as i (partition_id, base_offset, n)
cross join lateral (
  select s.xmin::text::bigint as version, s.format, s.body from waggle.segment s
  where s.partition_id = i.partition_id and s.base_offset = i.base_offset limit 1
) s
