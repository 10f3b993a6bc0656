-- FindGroup: the group $3 of queue $2 of tenant $1, whether it is registered with partition delivery, whether it or its queue is paused,
-- and the seconds after which the queue may remove a message that the group has not consumed, or 0 for never. Locks nothing.
select q.id, g.id, g.name, g.registered_at is not null and g.delivery = 'partition', g.paused or q.options @> '{"paused": true}',
       coalesce(least(
         case when q.options @> '{"retentionEnabled": true}' and o.retention > 0 then o.retention end,
         case when o.max_wait > 0 then o.max_wait end,
         -- A size limit can remove a message at any age. A minute keeps the default interval, and shortens longer ones.
         case when q.options ? 'maxBytes' and q.options @> '{"whenFull": "dropOldest"}' then 60 end,
         case when q.options @> '{"compaction": true}' then greatest(coalesce(o.compaction, 60), 1) end), 0)
from waggle.queue q
join waggle.consumer_group g on g.queue_id = q.id and g.name = $3
cross join lateral (
  select min(value::float8) filter (where key = 'retentionSeconds') as retention,
         min(value::float8) filter (where key = 'maxWaitTimeSeconds') as max_wait,
         min(value::float8) filter (where key = 'compactionDelaySeconds') as compaction
  from jsonb_each(q.options) where jsonb_typeof(value) = 'number'
) o
where q.tenant = $1 and q.name = $2
