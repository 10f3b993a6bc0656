-- MessageSegments, for many partitions: as message_segments.sql, found by the index on created_at. Filters as in
-- message_partitions.sql, $7 to $11. What lies within the time and is not meant is passed over: a queue with few
-- messages among many of others takes as long as those. Locks nothing.
-- $12 limits the queues; see grant.Inspectable.
with newest as (
  select s.partition_id, s.base_offset, s.count, s.created_at, coalesce(s.stored_bytes, octet_length(s.body)) as bytes
  from waggle.segment s
  cross join lateral (select p.queue_id, p.name from waggle.partition p where p.id = s.partition_id limit 1) p
  cross join lateral (select q.tenant, q.name, q.namespace, q.task from waggle.queue q where q.id = p.queue_id limit 1) q
  where s.created_at >= $1::timestamptz and s.created_at < $2::timestamptz and s.created_at <= $3::timestamptz
    and (s.created_at, s.partition_id, s.base_offset + 0) < ($3::timestamptz, $4::bigint, $5::bigint) and s.body is not null
    and q.tenant = $7 and ($8::text is null or q.name = $8) and ($9::text is null or p.name = $9)
    and ($10::text is null or q.namespace = $10) and ($11::text is null or q.task = $11)
    and ($12::text[] is null or q.name like any ($12))
  order by s.created_at desc fetch first ($6::int) rows with ties
)
select s.partition_id, s.base_offset, s.count, s.created_at, s.bytes,
       greatest((select l.live_offset from waggle.log_start l where l.partition_id = s.partition_id) - s.base_offset, 0)
from newest s
order by s.created_at desc, s.partition_id desc, s.base_offset desc
limit $6::int
