-- QueueKafkaOffsetDeletion, under the locks of the consumer groups: deletes the Kafka offsets of group $2 in tenant $1's partitions
-- ($3, $4). Locks their cursors in partition order, and marks deleted ones for the statistics. Returns a row for each cursor.
--
-- A cursor belongs to other protocols if no Kafka client has written it, or if a pop has claimed from it since: commits reset
-- attempt_offset, and claims set it. It stays where it is. So does any cursor of a registered group, which pops will use; Kafka
-- clients then see it as one without a committed offset. Seeks and removals reset a claimed attempt_offset to -2 instead of -1,
-- which only this statement tells apart.
with held as materialized (
  select c.id, c.partition_id, i.topic, i.number, g.registered_at is not null as registered,
         c.kafka_offset is not null and c.attempt_offset = -1 and c.lease is null and g.id > 0 as is_kafka
  from unnest($3::text[], $4::int[]) as i (topic, number)
  cross join lateral (select q.id from waggle.queue q where q.tenant = $1 and q.name = i.topic limit 1) q
  cross join lateral (select * from waggle.consumer_group g where g.queue_id = q.id and g.name = $2 limit 1) g
  cross join lateral (select p.id from waggle.partition p where p.queue_id = g.queue_id and p.name = i.number::text limit 1) p
  cross join lateral (select k.id from waggle.cursor k where k.partition_id = p.id and k.group_id = g.id limit 1) k
  join waggle.cursor c on c.id = k.id
  order by c.partition_id for update of c
), deleted as (
  delete from waggle.cursor c using held h where c.id = h.id and h.is_kafka and not h.registered
  returning c.id, c.partition_id
), uncommitted as (
  update waggle.cursor c set kafka_committed = c.committed, kafka_offset = -1, kafka_metadata = null
  from held h
  where c.id = h.id and h.is_kafka and h.registered and (c.kafka_committed, c.kafka_offset) is distinct from (c.committed, -1)
  returning c.id
), released as (
  update waggle.cursor c set kafka_committed = null, kafka_offset = null, kafka_metadata = null
  from held h where c.id = h.id and not h.is_kafka and c.kafka_offset is not null
  returning c.id
), told as (
  insert into waggle.touched (partition_id) select d.partition_id from deleted d
)
select h.topic, h.number, h.id in (select id from deleted union all select id from uncommitted union all select id from released),
       not h.is_kafka
from held h
