-- ClosingStages: the stages in tenant $1's partitions ($2, $3) whose transactions have pending offsets. Locks nothing.
select p.topic, p.number, p.stage
from waggle.kafka_transaction t
join waggle.kafka_transaction_partition p on p.transaction_id = t.id and p.stage <> 0
where t.state = 'Ongoing' and t.tenant = $1
  and (p.topic, p.number) in (select * from unnest($2::text[], $3::int[]))
  and exists (select from waggle.kafka_transaction_offset o where o.transaction_id = t.id)
