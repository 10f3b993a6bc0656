-- ListQueuesNear: $4 queues of tenant $1 before the name $2, and as many from it on. $3 is as in list_queues.sql. Locks nothing.
select id, name, namespace, task, options, version, created_at
from (
  (select * from waggle.queue where tenant = $1::uuid and name < $2::text and ($3::text[] is null or name like any ($3))
   order by name desc limit $4::int)
  union all
  (select * from waggle.queue where tenant = $1 and name >= $2 and ($3 is null or name like any ($3)) order by name limit $4)
) q
order by name
