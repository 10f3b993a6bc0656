-- SeekGroup, DeleteGroup, before they lock the consumer group: deletes the offsets of group $2 in queue $1 that Kafka transactions have
-- not committed, in the partition named $3 or in all. Waits for a commit in progress.
delete from waggle.kafka_transaction_offset o where o.queue_id = $1 and o.group_name = $2 and ($3::text is null or o.number::text = $3)
