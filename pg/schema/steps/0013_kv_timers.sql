-- scope: system
-- kind: additive
-- The key-value store, timers and schedules.

create table if not exists waggle.kv (
  tenant     uuid not null,
  namespace  text collate "C" not null,
  key        text collate "C" not null,
  value      bytea not null,
  version    bigint not null,
  expires_at timestamptz,
  updated_at timestamptz not null,
  primary key (tenant, namespace, key)
) with (fillfactor = 80);

create index if not exists kv_expiry on waggle.kv (expires_at) where expires_at is not null;

-- partition is null if the message key selects it. due_at is the next attempt, and null for a dead timer. size is that of the
-- content after decompression.
create table if not exists waggle.timer (
  tenant         uuid not null,
  queue          text collate "C" not null,
  timer_key      text collate "C" not null,
  partition      text,
  transaction_id text not null,
  message_id     uuid not null,
  producer_sub   bytea not null,
  content        bytea not null,
  size           integer not null,
  zstd           boolean not null,
  sealed         boolean not null,
  encrypted      boolean not null,
  deliver_at     timestamptz not null,
  due_at         timestamptz,
  attempts       integer not null default 0,
  last_error     text,
  created_at     timestamptz not null default now(),
  updated_at     timestamptz not null default now(),
  primary key (tenant, queue, timer_key)
) with (autovacuum_vacuum_scale_factor = 0.02);

create index if not exists timer_due on waggle.timer (due_at) where due_at is not null;

create index if not exists timer_tenant_due on waggle.timer (tenant, due_at, message_id) where due_at is not null;

-- next_at is null while the schedule is paused.
create table if not exists waggle.schedule (
  tenant       uuid not null,
  name         text collate "C" not null,
  cron         text not null,
  timezone     text not null,
  catch_up     text not null,
  queue        text not null,
  partition    text,
  producer_sub bytea not null,
  content      bytea not null,
  size         integer not null,
  sealed       boolean not null,
  next_at      timestamptz,
  last_at      timestamptz,
  primary key (tenant, name)
);

create index if not exists schedule_next on waggle.schedule (next_at) where next_at is not null;
