-- Merge: locks the segments of the runs that begin at ($1, $2) and have the counts $3, in order. The job records may be
-- updating one, and only the next statement sees where that has put the row.
select count(*)
from unnest($1::bigint[], $2::bigint[], $3::int[]) as r (partition_id, base_offset, count)
cross join lateral (
  select from waggle.segment s
  where s.partition_id = r.partition_id and s.base_offset >= r.base_offset and s.base_offset < r.base_offset + r.count
  order by s.base_offset for update
) s
