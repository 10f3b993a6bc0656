-- scope: system
-- kind: floor
-- API keys, the audit trail, size limits and the activity of groups. Earlier builds would ignore the limits and record no changes.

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

select 2;

-- Activity of groups.

select 4;
