-- Merge, after lock_runs.sql: each run of bodiless segments becomes its first row at ($1, $2), with the count $3, the time $4
-- and no ID hashes.
with runs as materialized (
  select * from unnest($1::bigint[], $2::bigint[], $3::int[], $4::timestamptz[]) as i (partition_id, base_offset, count, created_at)
), absorbed as (
  delete from waggle.segment where ctid = any (array(
    select o.place
    from runs r
    cross join lateral (
      select o.ctid as place from waggle.segment o
      where o.partition_id = r.partition_id and o.base_offset > r.base_offset and o.base_offset < r.base_offset + r.count offset 0
    ) o))
)
update waggle.segment s set count = r.count, created_at = r.created_at, size = 0, ids = ''
from runs r
cross join lateral (
  select o.ctid as place from waggle.segment o where o.partition_id = r.partition_id and o.base_offset = r.base_offset limit 1
) o
where s.ctid = o.place
