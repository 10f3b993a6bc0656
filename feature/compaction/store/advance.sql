-- Record: moves the indexed offsets of partitions $2 of index $1 from $3 to $4. One that has moved meanwhile is left alone.
-- It releases their held tombstones, which are no longer last.
with released as (
  update waggle.compaction_key set cleared_at = created_at
  where ctid = any (array(
    select k.place from unnest($2::bigint[]) as p (id)
    cross join lateral (
      select k.ctid as place from waggle.compaction_key k
      where k.index_id = $1::bigint and not k.expired
        and k.cleared_at = timestamptz '9000-01-01 00:00+00' + p.id * interval '1 microsecond'
      order by k.cleared_at limit 1
    ) k))
)
update waggle.compaction_partition c
set indexed = i.next, visited_at = clock_timestamp()
from unnest($2::bigint[], $3::bigint[], $4::bigint[]) as i (partition_id, previous, next)
cross join lateral (
  select o.ctid as place from waggle.compaction_partition o where o.index_id = $1::bigint and o.partition_id = i.partition_id limit 1
) o
where c.ctid = o.place and c.indexed = i.previous
