-- evictAllKafkaMembers, under kafka_evict_groups.sql: lowers the offsets of the groups $2 of tenant $1 that were beyond the log's end
-- when they were committed, to that end. A broker of release 0.4.0 may have accepted a position in the lost history. Skips locked cursors.
with beyond as materialized (
  select c.id
  from waggle.queue q
  join waggle.consumer_group g on g.queue_id = q.id and g.name = any ($2::text[])
  join waggle.partition p on p.queue_id = q.id
  join waggle.cursor c on c.partition_id = p.id and c.group_id = g.id
  where q.tenant = $1 and c.kafka_committed = c.committed and c.kafka_offset > c.committed + 1
  for no key update of c skip locked
)
update waggle.cursor c set kafka_offset = c.committed + 1 from beyond b where c.id = b.id
