-- Whether Kafka transactions can exist. Locks nothing.
select to_regclass('waggle.kafka_transaction_offset') is not null
