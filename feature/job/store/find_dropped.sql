-- FindDropped: why group $1 has lost the job at offset $3 of partition $2, or nothing. A seek does not count if a build without
-- migration $4 has run since then, which may have undone it. Locks nothing.
select coalesce(min(d.reason), '')
from (values ($1::bigint), (0)) as g (id)
cross join lateral (
  select d.* from waggle.dropped_range d
  where d.partition_id = $2 and d.group_id = g.id and d.first_offset <= $3 order by d.first_offset desc limit 1
) d
where $3 < d.next_offset and (g.id <> 0 or d.for_all) and (d.reason <> 'seek' or (
  d.expires_at - interval '1 second' * greatest(86400, (select c.history_seconds from waggle.consumer_group c where c.id = $1))
  < (select max(coalesce(b.left_at, b.seen_at + interval '30 seconds')) from waggle.broker b where b.system_knows < $4::int)
) is not true)
