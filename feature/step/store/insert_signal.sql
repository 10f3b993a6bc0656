-- InsertSignal: stores the signal $3 of app $2 in tenant $1, unless there is one that is younger than the interval $8 or still pending.
insert into waggle.signal as g (tenant, app, name, request, sealed, body, size, stored_at, pending)
values ($1, $2, $3, $4, $5, $6, $7, statement_timestamp(), true)
on conflict (tenant, app, name) do update
set request = excluded.request, sealed = excluded.sealed, body = excluded.body, size = excluded.size, stored_at = excluded.stored_at,
    pending = true
where not g.pending and g.stored_at <= statement_timestamp() - $8::interval
