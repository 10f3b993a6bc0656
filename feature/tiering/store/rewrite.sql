-- Replaces the bodies of the segments $1 and $2 that still have the row versions $3, and returns their keys. $7 is the object
-- that the new bodies name, or null. Retention and purges lock segments in any order, so this never waits for one.
with locked as materialized (
  select s.place, i.format, i.body, i.stored_bytes
  from unnest($1::bigint[], $2::bigint[], $3::bigint[], $4::smallint[], $5::bytea[], $6::int[])
    as i (partition_id, base_offset, version, format, body, stored_bytes)
  cross join lateral (
    select s.ctid as place from waggle.segment s
    where s.partition_id = i.partition_id and s.base_offset = i.base_offset and s.xmin::text::bigint = i.version
    for no key update skip locked
  ) s
)
update waggle.segment s
set format = l.format, body = l.body, stored_bytes = nullif(l.stored_bytes, 0), object_id = $7::bigint
from locked l where s.ctid = l.place
returning s.partition_id, s.base_offset
