-- IDsSince: for each partition $1 of queue $2, whether it exists, the version of the queue's options (0 if it is gone),
-- and the IDs of the segments from offset $3 on, oldest first. A partition without such segments, or with a negative
-- offset, has one row with a count of 0. Locks nothing.
select p.ord::int - 1,
       coalesce((select true from waggle.partition x where x.id = p.partition_id), false),
       coalesce((select q.version from waggle.queue q where q.id = p.queue_id), 0),
       coalesce(s.base_offset, 0), coalesce(s.created_at, now()), coalesce(s.count, 0), s.ids
from unnest($1::bigint[], $2::bigint[], $3::bigint[]) with ordinality as p (partition_id, queue_id, known, ord)
left join lateral (
  select s.base_offset, s.created_at, s.count, s.ids from waggle.segment s
  where p.known >= 0 and s.partition_id = p.partition_id and s.base_offset >= p.known offset 0
) s on true
order by p.ord, s.base_offset
