-- Segments.Insert, under lock_partitions.sql: stages segments. Their time precedes any from which the log is scanned, and counts their
-- position $3 in microseconds.
insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids, body, max_timestamp)
select i.stage, i.base, timestamptz '1000-01-01 00:00:00+00 BC' + i.position * interval '1 microsecond',
       i.count, i.size, i.format, i.ids, i.body, nullif(i.max_timestamp, 0)
from unnest($1::bigint[], $2::bigint[], $3::bigint[], $4::int[], $5::int[], $6::smallint[], $7::bytea[], $8::bytea[], $9::bigint[])
  as i (stage, base, position, count, size, format, ids, body, max_timestamp)
