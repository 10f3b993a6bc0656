-- DeleteKafkaGroup, under hold_group.sql: whether consumer group $1 is not registered and has no cursor.
select g.registered_at is null and not exists (
  select from waggle.partition p join waggle.cursor c on c.partition_id = p.id and c.group_id = g.id where p.queue_id = g.queue_id)
from waggle.consumer_group g where g.id = $1
