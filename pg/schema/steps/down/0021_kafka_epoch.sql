drop table if exists waggle.kafka_epoch;
