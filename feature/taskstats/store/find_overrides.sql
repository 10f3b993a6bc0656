-- FindOverrides: the overrides that app $1 has for (limit $2, value $3). Locks nothing.
select o.name, o.value_hash, o.concurrency, o.rate, o.held_until, o.value
from unnest($2::text[], $3::bigint[]) as i (name, value_hash)
cross join lateral (select * from waggle.limit_override o where o.app_id = $1 and o.name = i.name and o.value_hash = i.value_hash limit 1) o
