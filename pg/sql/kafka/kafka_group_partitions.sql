-- DeleteKafkaGroup: the numbers of queue $1's partitions in which Kafka clients have written the cursor of group $2. Locks nothing.
select p.name::int from waggle.partition p
join waggle.cursor c on c.partition_id = p.id and c.group_id = $2
where p.queue_id = $1 and c.kafka_offset is not null
