-- LockOverride, after lock_app.sql: what app $1 has set for the value $3 of limit $2.
select o.concurrency, o.rate from waggle.limit_override o where o.app_id = $1 and o.name = $2 and o.value_hash = $3
