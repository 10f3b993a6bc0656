-- GroupsWithOpenMessages: the groups of queue $1 whose cursors count open messages. Runs at any schema step. Locks nothing.
select g.id, g.name
from waggle.consumer_group g
where g.queue_id = $1 and g.id < 0 and exists (
  select from waggle.partition p
  join waggle.cursor c on c.partition_id = p.id and c.group_id = g.id
  where p.queue_id = $1 and c.attempt > 0)
