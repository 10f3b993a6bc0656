-- Claim: stores submission $2 of the reserved tenant $1 for $3 seconds, unless it exists. Waits for a concurrent insert of it.
insert into waggle.kv (tenant, namespace, key, value, version, expires_at, updated_at)
values ($1, 'submitted forms', $2, '', 1, now() + make_interval(secs => $3), now())
on conflict do nothing
