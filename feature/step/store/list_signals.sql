-- ListSignals: up to $4 signals of app $2 in tenant $1 after the name $3, until their values exceed $5 bytes. Locks nothing.
select g.name, g.request, g.stored_at, g.sealed, g.body
from (
  select g.*, sum(g.size) over (order by g.name) - g.size as before
  from (select * from waggle.signal g where g.tenant = $1 and g.app = $2 and g.name > $3 order by g.name limit $4::int) g
) g
where g.before < $5::int order by g.name
