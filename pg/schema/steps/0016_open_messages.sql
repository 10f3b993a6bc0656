-- scope: system
-- kind: floor
-- Group settings, replays for one group, and the state of groups with key or message delivery. Earlier builds would consume such a
-- group by partition.
--
-- Such a group has a negative ID, so that statements which also run before this step can recognize it. Its cursors never hold a
-- lease, and use their columns as follows:
--   committed         everything up to this offset is settled
--   attempt_offset    the last offset that was read from the log, if it is above committed
--   attempt           the number of open messages: read, but not settled
--   retry             how many of those are leased
--   lease_expires_at  no lease lasts longer than this; null if there is none

-- delivery is 'unset' until a pop or a settings change selects the mode. rate_tokens is the balance of the rate limit at rate_at.
alter table waggle.consumer_group
  add column if not exists delivery text not null default 'partition',
  add column if not exists max_in_flight integer not null default 0,
  add column if not exists rate_per_second double precision not null default 0,
  add column if not exists paused boolean not null default false,
  add column if not exists topics text[] not null default '{}',
  add column if not exists filter text not null default '',
  add column if not exists rate_tokens double precision not null default 0,
  add column if not exists rate_at timestamptz;

-- Up to 64 open messages that are in the same state. Bit n of members, counted from the lowest, stands for first_offset + n.
-- hashes has 16 bytes for each member: the hash of its key (0 for none) and the hash of its transaction ID.
-- due_at is the end of the lease while leased, and otherwise the earliest next delivery, or null for "now".
-- lease stays set after it has expired. rejected says that a delivery ended with a negative ack.
-- replayed says that the members' bodies are in waggle.replay. Cursors do not count such messages.
-- Rows are replaced, never updated, and only under the lock of the group's row. IDs rise within a group.
create table if not exists waggle.open_message (
  group_id           bigint not null,
  id                 bigint not null,
  partition_id       bigint not null,
  first_offset       bigint not null,
  members            bigint not null,
  leased             boolean not null,
  rejected           boolean not null,
  replayed           boolean not null default false,
  attempts           integer not null,
  failures           integer not null,
  expiries           integer not null,
  due_at             timestamptz,
  first_delivered_at timestamptz,
  lease              uuid,
  hashes             bytea not null,
  last_error         bytea not null,
  primary key (group_id, id)
) with (autovacuum_vacuum_scale_factor = 0.05, autovacuum_vacuum_threshold = 500, autovacuum_vacuum_cost_delay = 0,
        vacuum_truncate = off);

-- The most recent changes to a group's open messages, from which a broker updates its cached copy. A change deleted the rows in
-- deleted and inserted those up to last_id. token is random, and identifies the change if a failover reuses its version.
create table if not exists waggle.open_message_change (
  group_id bigint not null,
  version  bigint not null,
  token    bigint not null,
  last_id  bigint not null,
  deleted  bigint[] not null,
  primary key (group_id, version)
) with (autovacuum_vacuum_scale_factor = 0.05, autovacuum_vacuum_threshold = 500, autovacuum_vacuum_cost_delay = 0,
        vacuum_truncate = off);

-- A dead letter that is being delivered again to its own group, until it is settled. The first columns are the dead letter's.
-- key_hash is as in open_message. The rest depends on the group's mode:
--   key, message  due_at is set until a round has made the replay an open message. The other columns are not used.
--   partition     due_at is the earliest next delivery, and is set only for the first replay of each partition. A delivery takes an
--                 empty lease on the cursor (batch_end = committed), and stores its ID in lease until it is acknowledged.
-- Rows change under the lock of the group's row (key, message) or of its cursor (partition).
create table if not exists waggle.replay (
  id             bigint generated always as identity primary key,
  queue_id       bigint not null,
  partition_id   bigint not null,
  group_name     text collate "C" not null,
  record_offset  bigint not null,
  message_id     uuid not null,
  transaction_id text not null,
  producer_sub   text,
  payload        bytea not null,
  sealed         boolean not null,
  pushed_at      timestamptz not null,
  error          bytea not null,
  retry_count    integer not null,
  key_hash       bigint not null,
  due_at         timestamptz,
  lease          uuid,
  attempts       integer not null default 0,
  failures       integer not null default 0,
  expiries       integer not null default 0,
  unique (partition_id, group_name, record_offset)
) with (autovacuum_vacuum_scale_factor = 0.05, autovacuum_vacuum_threshold = 500);

create index if not exists replay_order on waggle.replay (partition_id, group_name, id);

create index if not exists replay_due on waggle.replay (queue_id, group_name, due_at, id);
