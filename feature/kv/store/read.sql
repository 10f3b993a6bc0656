-- Read and Lock: the rows of the keys, from one snapshot. Locks nothing.
select r.*
from unnest($1::uuid[], $2::text[], $3::text[]) as k(tenant, namespace, key),
lateral (
  select tenant, namespace, key, value, version, expires_at, updated_at, coalesce(expires_at <= statement_timestamp(), false)
  from waggle.kv
  where (tenant, namespace, key) = (k.tenant, k.namespace, k.key)
  limit 1) r
