-- checkStagedRecords, under the exclusive lock on the gate: one of the queues that records_down.sql would move, if a Kafka transaction
-- has staged records for it. Locks nothing.
-- scans queue: a migration command checks the whole installation
select q.name
from waggle.kafka_transaction_partition p
join waggle.queue q on q.tenant = p.tenant and q.name = p.topic
where p.stage <> 0 and q.write_format > $3::smallint
  and ($1::uuid is null or q.tenant = $1::uuid) and ($2::text[] is null or q.name = any ($2::text[]))
limit 1
