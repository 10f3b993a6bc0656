-- LoadFired: what the schedules with the tenants $1 and names $2 remember of their ticks, in that order. The caller has locked them.
select s.fired_until, s.last_message
from unnest($1::uuid[], $2::text[]) with ordinality as i (tenant, name, ord)
cross join lateral (select * from waggle.schedule s where s.tenant = i.tenant and s.name = i.name limit 1) s
order by i.ord
