-- Record: moves the indexed offsets of partitions $2 of index $1 from $3 to $4. One that has moved meanwhile is left alone.
update waggle.compaction_partition c
set indexed = i.next, visited_at = clock_timestamp()
from unnest($2::bigint[], $3::bigint[], $4::bigint[]) as i (partition_id, previous, next)
cross join lateral (
  select o.ctid as place from waggle.compaction_partition o where o.index_id = $1::bigint and o.partition_id = i.partition_id limit 1
) o
where c.ctid = o.place and c.indexed = i.previous
