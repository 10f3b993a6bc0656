-- scope: system
-- kind: additive
-- The state of the Kafka protocol: idempotent producers and consumer groups.

-- The batches of idempotent producers that begin in a segment, or null if there are none. See pg.ProducerBatch.
alter table waggle.segment add column if not exists producers bytea;

-- The advertised host and port of a broker's Kafka listener, or null if none is open.
alter table waggle.broker add column if not exists kafka text;

-- The offset and metadata that a Kafka client committed. They count while committed equals kafka_committed, that is, until
-- something else moves the cursor. The offset is -1 for a cursor that an assignment created.
alter table waggle.cursor
  add column if not exists kafka_committed bigint,
  add column if not exists kafka_offset bigint,
  add column if not exists kafka_metadata bytea;

-- The members of Kafka groups; see state.Member in internal/frontend/kafka/group. instance_id is empty unless the member is static.
-- metadata has an element for each protocol. Heartbeats write seen_at; all other changes are made under the lock of the group's row.
create table if not exists waggle.kafka_member (
  tenant            uuid not null,
  group_name        text collate "C" not null,
  id                text collate "C" not null,
  instance_id       text not null,
  client_id         text not null,
  host              text not null,
  session_timeout   interval not null,
  rebalance_timeout interval not null,
  protocols         text[],
  metadata          bytea[],
  digest            bytea,
  size              integer not null,
  assignment        bytea,
  pending           boolean not null,
  joined            boolean not null,
  synced            boolean not null,
  seen_at           timestamptz not null,
  created_at        timestamptz not null default clock_timestamp(),
  primary key (tenant, group_name, id)
) with (fillfactor = 50, autovacuum_vacuum_scale_factor = 0.05, autovacuum_vacuum_threshold = 500, vacuum_truncate = off);

-- A Kafka group; see state.Group. Its offsets are the cursors of the consumer groups with the same name. token is random, and
-- changes with everything that can end a wait. No deadline of the group passes before check_at. Seeks take the presence of this
-- table to mean that the columns and the table above exist.
create table if not exists waggle.kafka_group (
  tenant        uuid not null,
  name          text collate "C" not null,
  token         bigint not null default 1,
  check_at      timestamptz not null default now(),
  phase         text not null default 'Empty',
  generation    integer not null default 0,
  protocol_type text not null default '',
  protocol      text not null default '',
  leader        text not null default '',
  assigned      boolean not null default false,
  deadline      timestamptz,
  not_before    timestamptz,
  primary key (tenant, name)
) with (fillfactor = 50, vacuum_truncate = off);
