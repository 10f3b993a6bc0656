-- ListQueues: the queues of tenant $1 (null: of all), or its queue called $2, newest first. Locks nothing.
-- $3 limits the queues; see grant.Inspectable.
-- scans queue: without a tenant it lists all queues
select id, name, namespace, task, options, version, created_at
from (
  select * from waggle.queue where tenant = $1::uuid and name = $2::text
  union all
  select * from waggle.queue where tenant = $1::uuid and $2::text is null
  union all
  select * from waggle.queue where $1::uuid is null
) q
where ($3::text[] is null or name like any ($3))
order by created_at desc, id desc
