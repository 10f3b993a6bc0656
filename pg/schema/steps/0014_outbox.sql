-- scope: system
-- kind: additive
-- Applications insert into this table. An identity column needs no privilege on its sequence. last_error is set for a row that
-- could not be stored.

create table if not exists waggle.outbox (
  topic          text not null,
  key            text,
  payload        json not null,
  id             uuid not null default gen_random_uuid(),
  headers        jsonb,
  schema_version bigint,
  scheduled_at   timestamptz,
  created_at     timestamptz not null default clock_timestamp(),
  last_error     text,
  sequence       bigint generated always as identity primary key
) with (autovacuum_vacuum_scale_factor = 0.02, vacuum_truncate = false);

create index if not exists outbox_scheduled on waggle.outbox (scheduled_at) where scheduled_at is not null;
