-- evictAllKafkaMembers, under kafka_evict_groups.sql: lowers the offsets of the groups $2 of tenant $1 that were beyond the log's end
-- when they were committed, to that end. A broker of release 0.4.0 may have accepted a position in the lost history. Skips locked cursors.
with beyond as materialized (
  select c.id
  from waggle.queue q
  cross join lateral (select g.id, g.queue_id, g.name from waggle.consumer_group g where g.queue_id = q.id offset 0) g
  cross join lateral (select p.id from waggle.partition p where p.queue_id = g.queue_id offset 0) p
  cross join lateral (
    select c.id from waggle.cursor c
    where c.partition_id = p.id and c.group_id = g.id and c.kafka_committed = c.committed and c.kafka_offset > c.committed + 1
    for no key update of c skip locked
  ) c
  where q.tenant = $1 and g.name = any ($2::text[])
)
update waggle.cursor c set kafka_offset = c.committed + 1 where c.id = any (array(select id from beyond))
