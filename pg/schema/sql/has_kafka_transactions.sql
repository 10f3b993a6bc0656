-- Whether the tables of Kafka transactions exist. An interrupted migration can leave them at odds with the version. Locks nothing.
select to_regclass('waggle.kafka_transaction_partition') is not null
