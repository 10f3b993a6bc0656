-- scope: system
-- kind: floor
-- API keys, the audit trail, size limits and the activity of groups. Earlier builds would ignore the limits and record no changes.

-- When a dead letter became a pending replay, for its group's lag. Existing ones count from the migration.

alter table waggle.replay add column if not exists replayed_at timestamptz not null default now();

-- API keys.

-- hash is the SHA-256 of the newest secret. retiring lists the hashes of earlier ones, each with the time until which it is valid.
-- An operator key may use every tenant, and is stored under the default tenant. role is empty for a key that has only grants.
create table if not exists waggle.api_key (
  id         uuid primary key,
  tenant     uuid not null,
  name       text collate "C" not null,
  operator   boolean not null,
  role       text not null,
  grants     text[] not null,
  hash       bytea not null,
  retiring   jsonb not null,
  created_at timestamptz not null,
  expires_at timestamptz,
  used_at    timestamptz,
  unique (tenant, name)
);

-- At most one row. Every change of a key locks it first and raises the version, which brokers poll.
create table if not exists waggle.api_key_version (
  one     boolean primary key,
  version bigint not null
);

-- Audit trail.

-- tenant is null for a change to the whole cluster. Entries hold names, because they outlive what they describe.
create table if not exists waggle.audit_entry (
  id            uuid primary key,
  recorded_at   timestamptz not null,
  tenant        uuid,
  subject       text not null,
  address       text not null,
  forwarded_for text not null,
  via           text not null,
  action        text not null,
  queue         text not null,
  target        text not null,
  outcome       text not null,
  old_settings  jsonb,
  new_settings  jsonb,
  details       jsonb
);

create index if not exists audit_entry_tenant on waggle.audit_entry (tenant, recorded_at, id);

create index if not exists audit_entry_age on waggle.audit_entry (recorded_at);

-- Activity of groups.

create table if not exists waggle.group_metric (
  queue_id        bigint not null,
  bucket          timestamptz not null,
  completed       bigint not null,
  failed          bigint not null,
  retried         bigint not null,
  timed           bigint not null,
  duration_sum_ms bigint not null,
  duration_max_ms bigint not null,
  workers         integer not null,
  minutes         integer not null,
  group_name      text collate "C" not null,
  primary key (queue_id, group_name, minutes, bucket)
) with (fillfactor = 80);

create index if not exists group_metric_age on waggle.group_metric (minutes, bucket);

create table if not exists waggle.group_worker (
  queue_id   bigint not null,
  digest     bigint not null,
  since      timestamptz not null,
  seen_at    timestamptz not null,
  expires_at timestamptz not null,
  group_name text collate "C" not null,
  name       text not null,
  host       text not null,
  client     text not null,
  subject    text not null,
  primary key (queue_id, group_name, digest)
) with (fillfactor = 50);
