-- FindDropped: why group $1 has lost the job at offset $3 of partition $2, or nothing. Locks nothing.
select coalesce(min(d.reason), '')
from (values ($1::bigint), (0)) as g (id)
cross join lateral (
  select d.* from waggle.dropped_range d
  where d.partition_id = $2 and d.group_id = g.id and d.first_offset <= $3 order by d.first_offset desc limit 1
) d
where $3 < d.next_offset and (g.id <> 0 or d.for_all)
