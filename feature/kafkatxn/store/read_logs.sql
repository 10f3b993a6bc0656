-- LockTargets: for each pair in order, the version of queue $1, or 0 if it is gone, and the end of partition $2. Locks nothing.
select coalesce((select q.version from waggle.queue q where q.id = i.queue_id), 0),
       coalesce((select s.base_offset + s.count from waggle.segment s
                 where s.partition_id = i.partition_id order by s.base_offset desc limit 1), 0)
from unnest($1::bigint[], $2::bigint[]) with ordinality as i (queue_id, partition_id, n)
order by i.n
