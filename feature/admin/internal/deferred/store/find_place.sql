-- FindPlace: where the message of tenant $1 with the assigned ID $2 was stored. It probes each queue that has such records. Locks
-- nothing.
with recursive queues (name) as (
  (select d.queue from waggle.deferred_job d where d.tenant = $1 order by d.queue limit 1)
  union all
  select (select d.queue from waggle.deferred_job d where d.tenant = $1 and d.queue > q.name order by d.queue limit 1)
  from queues q where q.name is not null
)
select d.partition_id, d.record_offset
from queues q
cross join lateral (select * from waggle.deferred_job d where d.tenant = $1 and d.queue = q.name and d.message_id = $2 limit 1) d
where d.ending = 'stored' limit 1
