-- LockTargets, under a shared lock.sql: locks the partitions ($2, $3) of the transactions $1 in order, if they have been added.
select p.*
from (select distinct * from unnest($1::uuid[], $2::text[], $3::int[]) as i (id, topic, number) order by 1, 2, 3) i
cross join lateral (
  select p.transaction_id, p.topic, p.number, p.partition_id, p.stage, p.records, p.segments, p.bytes, p.batches
  from waggle.kafka_transaction_partition p
  where p.transaction_id = i.id and p.topic = i.topic and p.number between i.number and i.number and p.added
  order by p.number desc limit 1
  for no key update
) p
