-- scope: system
-- kind: floor
-- Limits, cancellations and history for groups with key or message delivery. Earlier builds would run cancelled messages.

-- max_open is 0 for the default. cancels says that the group may have cancelled messages. Brokers cache these columns, so every
-- change raises the group's generation.
alter table waggle.consumer_group
  add column if not exists max_open integer not null default 0,
  add column if not exists fair boolean not null default false,
  add column if not exists max_in_flight_per_partition integer not null default 0,
  add column if not exists history_seconds integer not null default 0,
  add column if not exists cancels boolean not null default false;

-- cancelled messages are leased, and are settled when that lease ends. redelivered_at is the start of a lease other than the first,
-- in a group with history.
alter table waggle.open_message
  add column if not exists cancelled boolean not null default false,
  add column if not exists redelivered_at timestamptz;

-- A message that was cancelled before its group had read it. Inserted under the group's lock, and deleted by the leader once the
-- group has passed it.
create table if not exists waggle.cancelled_message (
  group_id      bigint not null,
  partition_id  bigint not null,
  record_offset bigint not null,
  primary key (group_id, partition_id, record_offset)
);

-- A delayed job that was cancelled. Without this row, its status would be that of a job that never existed.
create table if not exists waggle.cancelled_timer (
  tenant       uuid not null,
  queue        text collate "C" not null,
  timer_key    text collate "C" not null,
  cancelled_at timestamptz not null,
  expires_at   timestamptz not null,
  primary key (tenant, queue, timer_key)
);

create index if not exists cancelled_timer_expiry on waggle.cancelled_timer (expires_at);

-- What happened to up to 64 messages at once. Written under the group's lock. first_offset and members are as in open_message, and
-- hashes has 8 bytes for each member: the hash of its transaction ID. ordinal rises from 1 within a first_offset.
-- outcome is that of the attempt that ended, or empty. state is the final state, or empty if the members stay open.
-- body holds the error and the results; see internal/lib/jobinfo.
-- The progress of the message at first_offset + n is the row with the ordinal -1 - n, which is replaced.
create table if not exists waggle.message_history (
  group_id     bigint not null,
  partition_id bigint not null,
  first_offset bigint not null,
  ordinal      bigint not null,
  members      bigint not null,
  recorded_at  timestamptz not null,
  started_at   timestamptz,
  ended_at     timestamptz,
  attempt      integer not null,
  sealed       boolean not null,
  outcome      text not null,
  state        text not null,
  hashes       bytea not null,
  body         bytea not null,
  primary key (group_id, partition_id, first_offset, ordinal)
) with (autovacuum_vacuum_scale_factor = 0.05);

create index if not exists message_history_age on waggle.message_history (group_id, recorded_at);
