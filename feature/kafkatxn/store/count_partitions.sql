-- AddPartitions: the number of partitions in the transaction of $1.
select count(*) from waggle.kafka_transaction_partition p where p.transaction_id = $1 and p.added
