-- ForgetSequences, after clear.sql: the producer of $1 starts at 0 in every partition.
delete from waggle.kafka_transaction_partition p where p.transaction_id = $1
