-- ConfigureTx.KafkaUsers: a group with Kafka offsets in the first $2 partitions of queue $1, and whether a Kafka producer has used
-- them within $3 s. Locks nothing.
--
-- A producer that is not idempotent leaves only the timestamps of its records. Delayed SQS messages have one too, so timestamps
-- do not count in a queue that SQS clients consume.
with visible as materialized (
  select p.id from waggle.partition p
  where p.queue_id = $1 and p.name = any (array(select generate_series(0, $2::int - 1)::text))
)
select coalesce(
         (select g.name from visible p
          join waggle.cursor c on c.partition_id = p.id
          join waggle.consumer_group g on g.id = c.group_id
          where g.id > 0 and (c.kafka_offset >= 0 or c.kafka_offset < 0 and g.registered_at is null) limit 1),
         (select o.group_name from waggle.kafka_transaction_offset o where o.queue_id = $1 limit 1), ''),
       exists (
         select from waggle.queue q
         join waggle.kafka_transaction_partition t on t.tenant = q.tenant and t.topic = q.name
         where q.id = $1 and t.added
       ) or exists (
         select from waggle.segment s
         where s.partition_id = any (array(select id from visible)) and s.created_at > now() - make_interval(secs => $3::float8)
           and (s.producers is not null or s.max_timestamp > 0
                and not exists (select from waggle.consumer_group g where g.queue_id = $1 and g.name = 'sqs')))
