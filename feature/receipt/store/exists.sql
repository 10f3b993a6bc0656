-- Exists: whether the reserved tenant $1 has a receipt or a tombstone called $2. Locks nothing.
select exists (select from waggle.kv where tenant = $1 and namespace = 'request IDs' and key = $2)
