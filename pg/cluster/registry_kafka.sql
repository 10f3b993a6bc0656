-- PublishKafkaAddress: when a broker's Kafka listener opens. Locks the broker's own row.
update waggle.broker set kafka = $2 where start_id = $1
