-- ImportSignals: stores those of the signals $3 that app $2 of tenant $1 lacks, in order. None is later than the present.
insert into waggle.signal (tenant, app, name, request, stored_at, body, sealed, size, pending)
select $1, $2, i.name, i.request, least(i.stored_at, statement_timestamp()), i.body, i.sealed, i.size, true
from unnest($3::text[], $4::text[], $5::timestamptz[], $6::bytea[], $7::boolean[], $8::int[]) as i (name, request, stored_at, body, sealed, size)
order by i.name
on conflict (tenant, app, name) do nothing
