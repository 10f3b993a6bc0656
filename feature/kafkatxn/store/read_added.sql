-- ReadAdded and Added: the partitions in the transaction of $1.
select p.transaction_id, p.topic, p.number, p.partition_id, p.stage, p.records, p.segments, p.bytes, p.batches
from waggle.kafka_transaction_partition p where p.transaction_id = $1 and p.added
order by p.topic, p.number
