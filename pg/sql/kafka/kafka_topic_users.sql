-- ConfigureTx.KafkaUsers: a group with Kafka offsets in the first $2 partitions of queue $1, and whether a Kafka producer has used
-- them within $3 s. Locks nothing.
--
-- A producer that is not idempotent leaves only the timestamps of its records. Delayed SQS messages have one too, so timestamps
-- do not count in a queue that SQS clients consume.
with visible as materialized (
  select p.id from generate_series(0, $2::int - 1) as i (number)
  cross join lateral (select p.id from waggle.partition p where p.queue_id = $1 and p.name = i.number::text limit 1) p
)
select coalesce(
         (select g.name from visible p
          cross join lateral (select c.group_id, c.kafka_offset from waggle.cursor c where c.partition_id = p.id offset 0) c
          cross join lateral (select * from waggle.consumer_group g where g.id = c.group_id limit 1) g
          where g.id > 0 and (c.kafka_offset >= 0 or c.kafka_offset < 0 and g.registered_at is null) limit 1),
         (select o.group_name from waggle.kafka_transaction_offset o where o.queue_id = $1 limit 1), ''),
       exists (
         select from waggle.queue q
         cross join lateral (
           select t.added from waggle.kafka_transaction_partition t where t.tenant = q.tenant and t.topic = q.name offset 0
         ) t
         where q.id = $1 and t.added
       ) or exists (
         select from visible p
         cross join lateral (
           select s.producers, s.max_timestamp from waggle.segment s
           where s.partition_id = p.id and s.base_offset > coalesce((
             select o.base_offset from waggle.segment o
             where o.partition_id = p.id and (o.created_at <= now() - make_interval(secs => $3::float8)) is true
             order by o.base_offset desc limit 1), -1)
           offset 0
         ) s
         where (s.producers is not null or s.max_timestamp > 0
                and not exists (select from waggle.consumer_group g where g.queue_id = $1 and g.name = 'sqs')))
