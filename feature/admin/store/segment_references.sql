-- SegmentReferences: for each partition $1, the first $3 retained segments from the one that holds offset $2. Only a
-- reference to the object store is returned as the body; package objectref has its size and first byte. Locks nothing.
select i.ord::int - 1, s.base_offset, s.count, s.format,
       case when octet_length(s.body) > 255 then null when substring(s.body for 1) = '\x04'::bytea then s.body end
from unnest($1::bigint[], $2::bigint[]) with ordinality as i (partition_id, first, ord)
cross join lateral (
  select s.base_offset, s.count, s.format, s.body from waggle.segment s
  where s.partition_id = i.partition_id and s.base_offset + s.count > i.first and s.body is not null
    and s.base_offset >= coalesce((select max(b.base_offset) from waggle.segment b
                                   where b.partition_id = i.partition_id and b.base_offset <= i.first), 0)
  order by s.base_offset limit $3::int
) s
order by i.ord, s.base_offset
