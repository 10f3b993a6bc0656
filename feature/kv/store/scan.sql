-- Scan: up to $6 rows with a key from $3 on, after $4 and below $5. It stops after the first row that exceeds $9 bytes in total.
-- $7 omits the values and $8 includes expired rows. Locks nothing.
select tenant, namespace, key, value, version, expires_at, updated_at, expired
from (
  select *, sum(octet_length(value)) over (order by key) - octet_length(value) as before
  from (
    select tenant, namespace, key, case when not $7::boolean then value end as value, version, expires_at, updated_at,
      coalesce(expires_at <= statement_timestamp(), false) as expired
    from waggle.kv
    where tenant = $1 and namespace = $2 and key >= $3 and key > $4 and key < $5 and version <> 0
      and ($8::boolean or expires_at is null or expires_at > statement_timestamp())
    order by key limit $6) page) sized
where coalesce(before, 0) <= $9::bigint
order by key
