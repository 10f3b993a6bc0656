-- Makes the log of queue $1 one of $2 days, a day an equal part of each partition, and lets what retention of that many days takes
-- away expire within the next $3 seconds. Time rises with offsets, as appends leave it.
with log as (
  select s.partition_id, s.base_offset, $2::int * s.base_offset::float8 / max(s.base_offset + s.count) over (partition by s.partition_id) as day
  from waggle.segment s join waggle.partition p on p.id = s.partition_id join waggle.queue q on q.id = p.queue_id
  where q.name = $1::text
)
update waggle.segment s
set created_at = now() - make_interval(days => $2::int - floor(l.day)::int) + make_interval(secs => $3::float8 * (l.day - floor(l.day)))
from log l where s.partition_id = l.partition_id and s.base_offset = l.base_offset
