-- Resolve: returns the value of $2 of the reserved tenant $1, and whether a broker that does not know migration $4 is
-- registered or has left within $5 seconds. Without a receipt, it leaves a tombstone for the next $3 seconds.
-- Waits for a concurrent insert, and locks the row. One statement does all, so that the expiry job cannot come in between.
insert into waggle.kv as stored (tenant, namespace, key, value, version, expires_at, updated_at)
values ($1, 'request IDs', $2, '', 1, now() + make_interval(secs => $3), now())
on conflict (tenant, namespace, key) do update
set expires_at = case when stored.value = '' then excluded.expires_at else stored.expires_at end,
    updated_at = case when stored.value = '' then excluded.updated_at else stored.updated_at end
returning stored.value, exists (
  select from waggle.broker
  where system_knows < $4 and (left_at is null or left_at > now() - make_interval(secs => $5)))
