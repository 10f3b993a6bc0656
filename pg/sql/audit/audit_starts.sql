-- Resubscribe, under hold_groups_named.sql: where the groups $1 begin now. Locks nothing.
select q.tenant, q.name, g.name, g.start_mode, coalesce(g.start_at, 'epoch')
from waggle.consumer_group g join waggle.queue q on q.id = g.queue_id
where g.id = any ($1::bigint[])
