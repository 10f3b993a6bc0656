-- evictAllKafkaMembers: whether the database has the tables of Kafka groups. Locks nothing.
select to_regclass('waggle.kafka_group') is not null
