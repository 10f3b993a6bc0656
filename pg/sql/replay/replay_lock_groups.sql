-- ReplayForGroups, after the queue and partitions: locks the groups of queue $1 with the names $2, in ID order.
select g.id, g.name
from waggle.consumer_group g where g.queue_id = $1 and g.name = any ($2::text[]) order by g.id for no key update
