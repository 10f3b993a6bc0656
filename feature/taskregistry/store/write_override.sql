-- WriteOverride, after lock_app.sql: gives the value $3 of limit $2 in app $1, whose hidden text is $4, the version $5 and the numbers $6
-- and $7. It holds it for at least the interval $8, unless that is null, and returns the end of its hold.
insert into waggle.limit_override as o (app_id, name, value_hash, value, version, concurrency, rate, held_at, held_until)
values ($1, $2, $3, $4, $5, $6, $7, case when $8::interval is not null then statement_timestamp() end, statement_timestamp() + $8)
on conflict (app_id, name, value_hash) do update
set version = excluded.version, concurrency = excluded.concurrency, rate = excluded.rate,
    held_at = case when excluded.held_until is null or o.held_until >= excluded.held_until then o.held_at else excluded.held_at end,
    held_until = greatest(o.held_until, excluded.held_until)
returning o.held_until
