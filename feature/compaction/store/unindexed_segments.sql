-- UnindexedSegments: up to $2 segments that index $1 does not cover, from the partitions that have waited longest, without
-- bodies. Each partition's rows are the first ones of its unindexed part, in order. A partition that has lost that part to
-- retention has one empty row at its head. Locks nothing.
select c.partition_id, c.indexed, coalesce(s.base_offset, c.head), coalesce(s.created_at, now()), coalesce(s.count, 0),
       coalesce(s.size, 0), coalesce(s.format, 0::smallint), coalesce(octet_length(s.body), 0),
       coalesce(octet_length(s.ids) > 0, false)
from (
  select c.partition_id, c.indexed, c.head from waggle.compaction_partition c
  where c.index_id = $1::bigint and c.indexed < c.head order by c.visited_at limit $2::int
) c
left join lateral (select l.live_offset from waggle.log_start l where l.partition_id = c.partition_id limit 1) l on true
left join lateral (
  select s.base_offset, s.created_at, s.count, s.size, s.format, s.body, s.ids from waggle.segment s
  where s.partition_id = c.partition_id and s.base_offset + s.count > coalesce(l.live_offset, 0)
    and s.base_offset >= greatest(c.indexed, (select max(b.base_offset) from waggle.segment b
                                              where b.partition_id = c.partition_id and b.base_offset <= l.live_offset))
  order by s.base_offset limit $2
) s on true
limit $2
