-- Count: a tenant's live keys. Locks nothing.
select count(*) from waggle.kv where tenant = $1 and (expires_at is null or expires_at > now())
