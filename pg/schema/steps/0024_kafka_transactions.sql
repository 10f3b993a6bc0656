-- scope: system
-- kind: floor
-- Kafka transactions, and searches by producer timestamp. Earlier builds would report offsets that a transaction is about to replace.

-- The highest timestamp of a segment's records, in milliseconds. If a record has none, created_at counts too, and the value is
-- stored as its bitwise complement, which is negative. Null means created_at in formats 1 and 2, and unknown in later ones.
alter table waggle.segment add column if not exists max_timestamp bigint;

-- No record from first_offset and below next_offset has a timestamp above max_timestamp. Searches add the rows in order, without
-- holes; see internal/frontend/kafka/timesearch. The leader deletes those whose records are gone.
create table if not exists waggle.timestamp_block (
  partition_id  bigint not null,
  first_offset  bigint not null,
  next_offset   bigint not null,
  max_timestamp bigint not null,
  primary key (partition_id, next_offset)
);

-- A transactional ID. id is a hash of tenant and name, and its advisory lock guards this row and those of the next two tables.
-- previous_producer and previous_epoch are what the last InitProducerId named, or -1. changed_at is the last change of state or
-- epoch, and so the start of an open transaction. history is the Kafka epoch at that time.
create table if not exists waggle.kafka_transaction (
  id                uuid primary key,
  tenant            uuid not null,
  name              text collate "C" not null,
  producer          bigint not null,
  epoch             smallint not null,
  previous_producer bigint not null,
  previous_epoch    smallint not null,
  state             text not null,
  timeout           interval not null,
  changed_at        timestamptz not null,
  history           integer not null,
  groups            text[] not null
);

create index if not exists kafka_transaction_state on waggle.kafka_transaction (state, tenant);

create index if not exists kafka_transaction_age on waggle.kafka_transaction (changed_at);

-- A partition that a producer has used in its epoch. added says that it belongs to the open transaction. Staged records are rows of
-- waggle.segment whose partition_id is the negative number in stage, which is 0 without any. batches lists the last five; see
-- internal/lib/sequence.
create table if not exists waggle.kafka_transaction_partition (
  transaction_id uuid not null,
  topic          text collate "C" not null,
  number         integer not null,
  tenant         uuid not null,
  added          boolean not null,
  partition_id   bigint not null default 0,
  stage          bigint not null default 0,
  records        bigint not null default 0,
  segments       bigint not null default 0,
  bytes          bigint not null default 0,
  batches        bytea not null default '',
  primary key (transaction_id, topic, number)
) with (fillfactor = 50);

create index if not exists kafka_transaction_partition_topic on waggle.kafka_transaction_partition (tenant, topic, number);

-- An offset that an open transaction will commit.
create table if not exists waggle.kafka_transaction_offset (
  transaction_id uuid not null,
  group_name     text collate "C" not null,
  queue_id       bigint not null,
  number         integer not null,
  next_offset    bigint not null,
  metadata       bytea not null,
  primary key (transaction_id, group_name, queue_id, number)
);

create index if not exists kafka_transaction_offset_group on waggle.kafka_transaction_offset (queue_id, group_name, number);
