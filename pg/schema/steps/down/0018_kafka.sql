alter table waggle.segment drop column if exists producers;
alter table waggle.broker drop column if exists kafka;
drop table if exists waggle.kafka_group;
drop table if exists waggle.kafka_member;
alter table waggle.cursor drop column if exists kafka_committed, drop column if exists kafka_offset, drop column if exists kafka_metadata;
