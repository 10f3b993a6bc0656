-- checkKafkaTransactions: the ID of an open transaction. Locks nothing.
select name from waggle.kafka_transaction where state = 'Ongoing' limit 1
