-- Writers: up to $4 producers that have used tenant $1's partitions ($2, $3) in their epoch. Open and recent ones come first.
select p.topic, p.number, t.producer, t.epoch, t.changed_at, p.batches,
       case when p.stage = 0 then -1 else coalesce((
         select s.base_offset + s.count from waggle.segment s
         where s.partition_id = p.partition_id order by s.base_offset desc limit 1), 0) end
from (select distinct * from unnest($2::text[], $3::int[]) as i (topic, number)) i
cross join lateral (
  select * from waggle.kafka_transaction_partition p
  where p.tenant = $1 and p.topic = i.topic and p.number = i.number and p.batches <> '' offset 0
) p
cross join lateral (select * from waggle.kafka_transaction t where t.id = p.transaction_id limit 1) t
order by p.stage = 0, t.changed_at desc
limit $4::int
