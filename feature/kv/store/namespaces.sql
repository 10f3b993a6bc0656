-- Namespaces: the first 10,000, with their numbers of live keys. Locks nothing.
-- It counts the entries of the primary key and subtracts the expired keys, which spares it the rows of the others.
select namespace, sum(keys)::bigint
from (
  select tenant, namespace, 1 as keys from waggle.kv
  union all
  (select tenant, namespace, -1 from waggle.kv where expires_at <= now() order by expires_at offset 0)
) k
where tenant = $1
group by namespace having sum(keys) > 0 order by namespace limit 10000
