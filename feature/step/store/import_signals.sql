-- ImportSignals: stores those of the signals $3 that app $2 of tenant $1 lacks, in order. None is later than the present. It returns
-- their number, and the name of a signal that the app has from an earlier send, or an empty one.
with copied as materialized (
  select * from unnest($3::text[], $4::text[], $5::timestamptz[], $6::bytea[], $7::boolean[], $8::int[])
    as i (name, request, stored_at, body, sealed, size)
), inserted as (
  insert into waggle.signal (tenant, app, name, request, stored_at, body, sealed, size, pending)
  select $1, $2, i.name, i.request, least(i.stored_at, statement_timestamp()), i.body, i.sealed, i.size, true
  from copied i order by i.name
  on conflict (tenant, app, name) do nothing
  returning 1
)
select (select count(*) from inserted), coalesce(min(i.name), '')
from copied i
where (select g.request <> i.request and g.stored_at < i.stored_at from waggle.signal g
       where g.tenant = $1 and g.app = $2 and g.name = i.name)
