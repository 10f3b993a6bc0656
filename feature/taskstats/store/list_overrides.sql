-- ListOverrides: $4 overrides of app $1, from (limit $2, value $3) on. Locks nothing.
select o.name, o.value_hash, o.concurrency, o.rate, o.held_until, o.value from waggle.limit_override o
where o.app_id = $1 and (o.name, o.value_hash) >= ($2::text, $3::bigint)
order by o.name, o.value_hash limit $4::int
