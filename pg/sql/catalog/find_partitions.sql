-- FindPartitions: the partitions of the given (queue, name) pairs that exist, with the bounds of their segments. Locks nothing.
select p.id, p.queue_id, p.name,
       coalesce((select s.base_offset from waggle.segment s where s.partition_id = p.id order by s.base_offset limit 1), 0),
       coalesce((select s.base_offset + s.count from waggle.segment s where s.partition_id = p.id order by s.base_offset desc limit 1), 0)
from unnest($1::bigint[], $2::text[]) as i (queue_id, name)
cross join lateral (
  select p.id, p.queue_id, p.name from waggle.partition p where p.queue_id = i.queue_id and p.name = i.name limit 1
) p
