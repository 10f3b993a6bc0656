-- scope: system
-- kind: additive
-- The idempotency keys that connector sources have seen, and an index that finds dead timers. digest covers the tenant, the source's
-- name and the key.

create table if not exists waggle.source_key (
  digest     uuid primary key,
  expires_at timestamptz not null
) with (autovacuum_vacuum_scale_factor = 0.02);

create index if not exists source_key_expiry on waggle.source_key (expires_at);

create index if not exists timer_dead on waggle.timer (tenant, queue, timer_key) where due_at is null;
