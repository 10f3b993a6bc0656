-- ClosingStages: the stages in tenant $1's partitions ($2, $3) whose transactions have pending offsets. Locks nothing.
select p.topic, p.number, p.stage
from waggle.kafka_transaction t
cross join lateral (select * from waggle.kafka_transaction_partition p where p.transaction_id = t.id and p.stage <> 0 offset 0) p
where t.state = 'Ongoing' and t.tenant = $1
  and ((p.topic, p.number) in (select * from unnest($2::text[], $3::int[]))) is true
  and (select true from waggle.kafka_transaction_offset o where o.transaction_id = t.id limit 1)
