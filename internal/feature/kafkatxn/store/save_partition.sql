-- SavePartition, under lock_partitions.sql.
update waggle.kafka_transaction_partition p set partition_id = $4, stage = $5, records = $6, segments = $7, bytes = $8, batches = $9
where p.transaction_id = $1 and p.topic = $2 and p.number = $3
