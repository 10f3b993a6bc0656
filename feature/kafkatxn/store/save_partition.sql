-- SavePartition, under lock_partitions.sql.
update waggle.kafka_transaction_partition p set partition_id = $4, stage = $5, records = $6, segments = $7, bytes = $8, batches = $9
where p.ctid = (
  select n.ctid from waggle.kafka_transaction_partition n
  where n.transaction_id = $1 and n.topic = $2 and n.number between $3 and $3 order by n.number desc limit 1)
