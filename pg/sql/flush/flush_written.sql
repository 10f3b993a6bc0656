-- The segments that the committed transaction $1, which began at $3, appended to partitions $2 (recover). Created times do not fall
-- within a partition: it is read from its newest segment down to the first that was there before. With them come those that are empty by
-- now, which have lost their writer: they may be any transaction's. So may all those of a compacted or tiered queue, which rewrites segments.
-- The marker of a tiered queue goes as soon as its last body is back, but its record format stays.
with recursive newest as (
  select p.partition_id, s.*
  from unnest($2::bigint[]) as p (partition_id)
  cross join lateral (
    select s.base_offset, s.created_at, s.xmin::text::bigint as writer, s.body is null as emptied from waggle.segment s
    where s.partition_id = p.partition_id order by s.base_offset desc limit 1
  ) s
  union all
  select n.partition_id, s.*
  from newest n
  cross join lateral (
    select s.base_offset, s.created_at, s.xmin::text::bigint as writer, s.body is null as emptied from waggle.segment s
    where s.partition_id = n.partition_id and s.base_offset < n.base_offset order by s.base_offset desc limit 1
  ) s
  where n.created_at >= $3::timestamptz
)
select n.partition_id, n.base_offset, n.created_at, n.writer = $1::bigint & 4294967295 as ours
from newest n
where n.writer = $1::bigint & 4294967295 or n.created_at >= $3::timestamptz and (n.emptied or (
  select q.options @> '{"everCompacted": true}' or q.options @> '{"everTiered": true}' or q.read_floor >= 5 from waggle.queue q
  where q.id = (select p.queue_id from waggle.partition p where p.id = n.partition_id)))
order by n.partition_id, n.base_offset
