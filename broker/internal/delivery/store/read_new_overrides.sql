-- Share, under lock_app.sql: up to $3 overrides that app $1 has changed after version $2.
select o.name, o.value_hash, o.concurrency, o.rate, o.held_at, o.held_until from waggle.limit_override o
where o.app_id = $1 and o.version > $2 and o.version > 0
order by o.version limit $3
