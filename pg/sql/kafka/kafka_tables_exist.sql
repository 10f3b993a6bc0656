-- Whether Kafka groups can exist. Their table is the last object of schema step 18 that they need. Locks nothing.
select to_regclass('waggle.kafka_group') is not null
